import RemoteRecords from "../../remote/RemoteRecords.svelte";
import type { PageInfo } from "../../shell/pages";
import Config from "./Config.svelte";

export default {
  path: "config",
  title: "Configuration",
  order: 40,
  icon: "M14 3H6v18h13V8zM14 3v5h5M9.5 13h6M9.5 17h6",
  component: Config,
  remote: RemoteRecords,
} satisfies PageInfo;
