import { may, maySome } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";

export default {
  path: "keys",
  title: "Keys and locks",
  order: 47,
  icon: "M11 13a4.5 4.5 0 1 0-6.4 6.4A4.5 4.5 0 0 0 11 13l9-9M16 8l3 3",
  component: { load: () => import("./Keys.svelte") },
  visible: () => maySome("list", "kv") || may("list", "lease"),
} satisfies PageInfo;
