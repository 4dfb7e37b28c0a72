import { may } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";
import Federation from "./Federation.svelte";

export default {
  path: "federation",
  title: "Federation",
  order: 100,
  icon: "M12 3a9 9 0 100 18 9 9 0 000-18zM3 12h18M12 3c-5 5-5 13 0 18M12 3c5 5 5 13 0 18",
  component: Federation,
  visible: () => may("get", "federation") || may("list", "placement"),
} satisfies PageInfo;
