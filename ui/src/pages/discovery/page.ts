import { maySome } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";
import Discovery from "./Discovery.svelte";

export default {
  path: "discovery",
  title: "Discovery",
  order: 123,
  icon: "M12 3v12M7 10l5 5 5-5M4 17v4h16v-4",
  component: Discovery,
  visible: () => maySome("list", "discovery"),
} satisfies PageInfo;
