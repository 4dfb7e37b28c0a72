// Places regions and links in pixels, so that text keeps its size at any width.
import type { MapLink, MapRegion, Topology } from "./topology";

const cardWidth = 136;
export const cardHeight = 44;

export interface Point {
  x: number;
  y: number;
}

export interface Layout {
  height: number;
  cardWidth: number;
  /** True if round trips are shown on the cards, because the links are too close for labels. */
  compact: boolean;
  regions: (Point & { region: MapRegion })[];
  /** The point of a link is the place of its label. */
  links: (Point & { link: MapLink; path: string })[];
}

const margin = 12;
const rowHeight = cardHeight + 8;

/** Lays out a few regions as a ring with every link, and more as columns around this region. */
export function layOut(topology: Topology, width: number): Layout {
  const count = topology.regions.length;
  return count <= 3 || (count <= 5 && width >= 520) ? ring(topology, width) : columns(topology, width);
}

function ring({ regions, links }: Topology, width: number): Layout {
  const height = [204, 240, 260][regions.length - 1] ?? 340;
  // On a phone, narrower cards leave room for the label between two of them.
  const card = width < 380 ? 112 : cardWidth;
  const spanX = Math.min(width - card - 4, 420);
  const spanY = height - cardHeight - 2 * margin;
  // Unit coordinates. This region is first: on the left of a pair, otherwise at the top.
  const units = regions.map((_, i) => {
    const angle = (2 * Math.PI * i) / regions.length - (regions.length === 2 ? Math.PI : Math.PI / 2);
    return { x: Math.cos(angle), y: Math.sin(angle) };
  });
  const xs = fit(
    units.map((u) => u.x),
    width / 2,
    spanX,
  );
  const ys = fit(
    units.map((u) => u.y),
    height / 2,
    spanY,
  );
  const placed = regions.map((region, i) => ({ region, x: xs[i] ?? 0, y: ys[i] ?? 0 }));
  return {
    height,
    cardWidth: card,
    compact: false,
    regions: placed,
    links: ends(links, placed).map(({ link, a, b }) => {
      // The diagonals of four regions cross in the middle, where their labels would collide.
      const central = regions.length === 4 && Math.hypot((a.x + b.x - width) / 2, (a.y + b.y - height) / 2) < 1;
      const t = central ? 0.34 : 0.5;
      return { link, path: `M${a.x} ${a.y}L${b.x} ${b.y}`, x: a.x + (b.x - a.x) * t, y: a.y + (b.y - a.y) * t };
    }),
  };
}

/** Scales values so that they fill a span around a center. */
function fit(values: number[], center: number, span: number): number[] {
  const low = Math.min(...values);
  const range = Math.max(...values) - low;
  return values.map((v) => (range < 1e-6 ? center : center + ((v - low) / range - 0.5) * span));
}

function columns({ regions, links }: Topology, width: number): Layout {
  const peers = regions.length - 1;
  const wide = width >= 520;
  const rows = wide ? Math.ceil(peers / 2) : peers;
  const height = rows * rowHeight + margin;
  const reach = Math.min((width - cardWidth) / 2 - 2, 300);
  const placed = regions.map((region, i) => {
    if (i === 0) {
      return wide
        ? { region, x: width / 2, y: height / 2 }
        : { region, x: width / 2 - reach, y: (rowHeight + margin) / 2 };
    }
    const left = wide && i <= rows;
    const inColumn = wide && !left ? peers - rows : rows;
    const row = (i - 1) % rows;
    return { region, x: width / 2 + (left ? -reach : reach), y: height / 2 + (row - (inColumn - 1) / 2) * rowHeight };
  });
  const own = links.filter((link) => link.from.self);
  return {
    height,
    cardWidth,
    compact: true,
    regions: placed,
    links: ends(own, placed).map(({ link, a, b }) => {
      const side = Math.sign(b.x - a.x);
      const from = a.x + (side * cardWidth) / 2;
      const to = b.x - (side * cardWidth) / 2;
      const bend = (from + to) / 2;
      const path = wide
        ? `M${from} ${a.y}C${bend} ${a.y} ${bend - side * 20} ${b.y} ${to - side * 20} ${b.y}H${to}`
        : b.y === a.y
          ? `M${from} ${a.y}H${to}`
          : `M${a.x} ${a.y}V${b.y - 12}q0 12 12 12H${to}`;
      return { link, path, x: to - side * 16, y: b.y };
    }),
  };
}

function ends(links: MapLink[], placed: Layout["regions"]): { link: MapLink; a: Point; b: Point }[] {
  return links.flatMap((link) => {
    const a = placed.find((p) => p.region === link.from);
    const b = placed.find((p) => p.region === link.to);
    return a && b ? [{ link, a, b }] : [];
  });
}
