import { maySome } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";
import Webhooks from "./Webhooks.svelte";

export default {
  path: "webhooks",
  title: "Webhooks",
  order: 125,
  icon: "M21 3L10 14M21 3l-7 18-4-7-7-4z",
  component: Webhooks,
  visible: () => maySome("list", "webhook"),
} satisfies PageInfo;
