import { may } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";

export default {
  path: "drains",
  title: "Drains",
  order: 107,
  icon: "M10 4H4v16h6M9 12h12M17 8l4 4-4 4",
  component: { load: () => import("./Drains.svelte") },
  visible: () => may("get", "federation"),
} satisfies PageInfo;
