import { mayListSomewhere } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";
import Traffic from "./Traffic.svelte";

export default {
  path: "traffic",
  title: "Traffic",
  order: 30,
  icon: "M3 12h4c5 0 4-6 9-6h5M7 12c5 0 4 6 9 6h5M18 3l3 3-3 3M18 15l3 3-3 3",
  component: Traffic,
  visible: () => mayListSomewhere("route") || mayListSomewhere("proxy"),
} satisfies PageInfo;
