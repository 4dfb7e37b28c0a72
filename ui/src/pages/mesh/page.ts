import { may, maySome } from "../../api/access.svelte";
import type { PageInfo } from "../../shell/pages";

export default {
  path: "mesh",
  title: "Mesh",
  order: 35,
  icon: "M3 10h4v4H3zM17 3h4v4h-4zM17 17h4v4h-4zM7 11l10-5M7 13l10 5M19 7v10",
  component: { load: () => import("./Mesh.svelte") },
  visible: () => may("list", "proxy") || maySome("list", "intention"),
} satisfies PageInfo;
