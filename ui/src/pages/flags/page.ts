import { maySome } from "../../api/access.svelte";
import RemoteRecords from "../../remote/RemoteRecords.svelte";
import type { PageInfo } from "../../shell/pages";
import Flags from "./Flags.svelte";

export default {
  path: "flags",
  title: "Feature flags",
  order: 45,
  icon: "M5 21V4M5 4h13l-3 4.5 3 4.5H5",
  component: Flags,
  remote: RemoteRecords,
  visible: () => maySome("list", "flag"),
} satisfies PageInfo;
