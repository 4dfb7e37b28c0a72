// The traffic between regions, and its arrows on the map.
import { api } from "../../api/http";
import type { Drain, GetRegionTrafficResponse, ListDrainsResponse } from "../../api/types";
import { inForce } from "../drains/drain";
import type { Layout, Point } from "./layout";

export type Traffic = GetRegionTrafficResponse & { drains: Drain[] };

export async function readTraffic(): Promise<Traffic> {
  const [traffic, { drains }] = await Promise.all([
    api.get<GetRegionTrafficResponse>("/region-traffic"),
    api.get<ListDrainsResponse>("/drains"),
  ]);
  return { ...traffic, drains: drains.filter(inForce) };
}

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 2 });
export const rate = (perSecond: number): string => `${compact.format(perSecond)}/s`;

/** The point of an arrow is the place of its label. */
export type Arrow = Point & { title: string; text: string; transform: string };

/** Places an arrow beside the label of a link, on the left in its direction. A compact map has no room for them. */
export function arrowsOf(layout: Layout, traffic: Traffic | undefined): Arrow[] {
  if (layout.compact || !traffic) return [];
  return traffic.flows.flatMap(({ from, to, rate: perSecond }) => {
    const [a, b] = [from, to].map((name) => layout.regions.find(({ region }) => region.name === name));
    if (!a || !b || a === b) return [];
    const label = layout.links.find(({ link }) => [a, b].every(({ region }) => [link.from, link.to].includes(region)));
    const middle = label ?? { x: (a.x + b.x) / 2, y: (a.y + b.y) / 2 };
    const angle = Math.atan2(b.y - a.y, b.x - a.x);
    const steep = Math.abs(Math.sin(angle));
    const beside = (distance: number): Point => ({
      x: middle.x + Math.sin(angle) * distance,
      y: middle.y - Math.cos(angle) * distance,
    });
    const arrow = beside(18 + 20 * steep);
    return [
      {
        ...beside(29 + 34 * steep),
        title: `${from} sends ${rate(perSecond)} to ${to}`,
        text: rate(perSecond),
        transform: `translate(${arrow.x} ${arrow.y}) rotate(${(angle * 180) / Math.PI})`,
      },
    ];
  });
}
