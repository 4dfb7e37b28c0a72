import { may, maySome } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";
import Operations from "./Operations.svelte";

export default {
  path: "operations",
  title: "Operations",
  order: 120,
  icon: "M4 4h16v7H4zM4 13h16v7H4zM8 7.5v.1M8 16.5v.1",
  component: Operations,
  visible: () => may("get", "cluster") || maySome("list", "certificate"),
} satisfies PageInfo;
