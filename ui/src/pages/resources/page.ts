import RemoteRecords from "../../remote/RemoteRecords.svelte";
import type { PageInfo } from "../../shell/pages";
import Resources from "./Resources.svelte";

export default {
  path: "resources",
  title: "Resources",
  order: 130,
  icon: "M4 4h6v6H4zM14 4h6v6h-6zM4 14h6v6H4zM14 14h6v6h-6z",
  component: Resources,
  remote: RemoteRecords,
} satisfies PageInfo;
