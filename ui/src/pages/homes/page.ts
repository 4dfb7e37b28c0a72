import { maySome } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";
import Homes from "./Homes.svelte";

export default {
  path: "homes",
  title: "Homes",
  order: 105,
  icon: "M3 11l9-8 9 8M5 9.5V21h14V9.5M10 21v-6h4v6",
  component: Homes,
  visible: () => maySome("list", "placement"),
} satisfies PageInfo;
