// Each directory in src/pages describes its page in page.ts.
import type { Component } from "svelte";

export interface PageInfo {
  /** The first segment of the URL path. */
  path: string;
  title: string;
  /** The position in the navigation. A separator precedes the pages from 100 on. */
  order: number;
  /** The path data of a 24 by 24 line icon. */
  icon: string;
  /** With `load`, the page's code is a separate file, which does not delay the other pages. */
  component: Component | { load: () => Promise<{ default: Component }> };
  /** Replaces `component` while another region is selected. It shows only that region's data, and changes nothing. */
  remote?: Component<{ region: string }>;
  /** Hides the page from the navigation if the user may use no part of it. */
  visible?: () => boolean | undefined;
}

const found = import.meta.glob<PageInfo>("../pages/*/page.ts", { eager: true, import: "default" });

export const pages: PageInfo[] = Object.values(found).sort((a, b) => a.order - b.order);

/** Fetches the pages that load on demand. A page that failed shows the error when it is opened. */
export function preloadPages(): void {
  for (const { component } of pages) if ("load" in component) component.load().catch(() => {});
}
