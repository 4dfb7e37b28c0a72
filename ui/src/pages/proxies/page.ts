import { may } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";
import Proxies from "./Proxies.svelte";

export default {
  path: "proxies",
  title: "Proxies",
  order: 50,
  icon: "M8 6h8v12H8zM2 12h6M16 12h6M19.5 9.5L22 12l-2.5 2.5",
  component: Proxies,
  visible: () => may("list", "proxy"),
} satisfies PageInfo;
