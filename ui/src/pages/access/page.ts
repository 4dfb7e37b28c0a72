import type { PageInfo } from "../../shell/pages";

export default {
  path: "access",
  title: "Access",
  order: 110,
  icon: "M12 3l8 3v6c0 4.5-3.2 7.8-8 9-4.8-1.2-8-4.5-8-9V6zM9 12l2 2 4-4",
  component: { load: () => import("./Access.svelte") },
} satisfies PageInfo;
