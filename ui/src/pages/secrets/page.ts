import { maySome } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";

export default {
  path: "secrets",
  title: "Secrets",
  order: 42,
  icon: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4",
  component: { load: () => import("./Secrets.svelte") },
  visible: () => maySome("list", "secret"),
} satisfies PageInfo;
