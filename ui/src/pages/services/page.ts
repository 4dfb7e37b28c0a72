import { mayListSomewhere } from "../../api/access.svelte";
import RemoteServices from "../../remote/RemoteServices.svelte";
import type { PageInfo } from "../../shell/pages";
import Services from "./Services.svelte";

export default {
  path: "services",
  title: "Services",
  order: 10,
  icon: "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
  component: Services,
  remote: RemoteServices,
  visible: () => mayListSomewhere("service"),
} satisfies PageInfo;
