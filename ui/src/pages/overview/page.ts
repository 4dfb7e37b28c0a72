import RemoteServices from "../../remote/RemoteServices.svelte";
import type { PageInfo } from "../../shell/pages";
import Overview from "./Overview.svelte";

export default {
  path: "",
  title: "Overview",
  order: 0,
  icon: "M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z",
  component: Overview,
  remote: RemoteServices,
} satisfies PageInfo;
