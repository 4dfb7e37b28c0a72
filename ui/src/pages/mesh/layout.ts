// Arranges services in columns, so that calls run from left to right and lines avoid the boxes.
import type { Link } from "./edges";

export const box = { width: 156, height: 34 };
const gap = { column: 190, row: 16 };
/** The width of the curve between two columns. The rest of the gap is a straight line, for the label. */
const bend = 84;
const margin = 18;
const limits = { services: 30, links: 50 };

/** A service, or without a name a point at which a line passes a column. */
interface Place {
  name?: string;
  column: number;
  x: number;
  y: number;
  before: Place[];
}

interface Point {
  x: number;
  y: number;
}

export interface Layout {
  width: number;
  height: number;
  boxes: { name: string; x: number; y: number }[];
  /** `reversed` marks a line that is drawn against the direction of its calls, to break a cycle. */
  lines: { link: Link; path: string; reversed: boolean; label?: Point }[];
}

/** Takes the first links that fit the limits, and sorts them so that changing rates move nothing. */
function select(links: Link[]): Link[] {
  const names = new Set<string>();
  const taken: Link[] = [];
  for (const link of links) {
    if (taken.length === limits.links) break;
    if (new Set([...names, link.from, link.to]).size > limits.services) continue;
    names.add(link.from).add(link.to);
    taken.push(link);
  }
  return taken.sort((a, b) => a.from.localeCompare(b.from) || a.to.localeCompare(b.to));
}

/** Puts each service to the right of its callers, except for calls that close a cycle. */
function columnsOf(links: Link[]): Map<string, number> {
  const columns = new Map<string, number>();
  const visiting = new Set<string>();
  function visit(name: string): number {
    if (!columns.has(name)) {
      visiting.add(name);
      const callers = links.filter(({ from, to }) => to === name && !visiting.has(from));
      columns.set(name, Math.max(0, ...callers.map(({ from }) => visit(from) + 1)));
      visiting.delete(name);
    }
    return columns.get(name)!;
  }
  for (const { from, denied } of links) if (denied) visit(from); // in a cycle, the denied call runs backwards
  for (const { to } of links) visit(to);
  for (const { from } of links) visit(from);
  return columns;
}

const heightOf = ({ name }: Place): number => (name ? box.height : 0) + gap.row;

/** Orders each column by the positions of its callers, and returns the height of the tallest. */
function arrange(places: Place[]): number {
  const count = Math.max(0, ...places.map(({ column }) => column)) + 1;
  const columns = Array.from({ length: count }, (_, i) => places.filter(({ column }) => column === i));
  const heights = columns.map((column) => column.reduce((sum, place) => sum + heightOf(place), 0));
  const tallest = Math.max(...heights);
  const pull = ({ before }: Place): number => before.reduce((sum, { y }) => sum + y, 0) / (before.length || 1);
  columns.forEach((column, i) => {
    let top = margin + (tallest - heights[i]) / 2;
    for (const place of column.sort((a, b) => pull(a) - pull(b))) {
      place.x = margin + i * (box.width + gap.column);
      place.y = top + heightOf(place) / 2;
      top += heightOf(place);
    }
  });
  return tallest;
}

function pathThrough([first, ...rest]: Place[], shift: number): string {
  let [x, y] = [first.x + box.width, first.y + shift];
  if (!rest.length) return `M${x - 40},${y - box.height / 2}c0,-16 24,-16 24,0`;
  let path = `M${x},${y}`;
  for (const place of rest) {
    const [middle, next] = [x + bend / 2, place.y + shift];
    path += `C${middle},${y} ${middle},${next} ${x + bend},${next}H${place.x}`;
    [x, y] = [place.x + box.width, next];
    if (!place.name) path += `H${x}`;
  }
  return path;
}

/** Finds room for a label on the last curve of a line, and adds it to `taken`. A crowded line gets none. */
function placeLabel(route: Place[], reversed: boolean, taken: Point[]): Point | undefined {
  const [from, to] = route.slice(-2);
  const along = (t: number): Point => ({
    x: from.x + box.width + bend * (1.5 * t * (1 - t) + t ** 3),
    y: from.y + (to.y - from.y) * t * t * (3 - 2 * t) + (reversed ? 19 : -8),
  });
  const choices = to ? [0.5, 0.25, 0.75].map(along) : [{ x: from.x + 64, y: from.y - box.height / 2 - 8 }];
  // The straight part identifies a line only if no other service shares it.
  if (to?.before.every((place) => place === from)) choices.unshift({ x: to.x - 60, y: along(1).y });
  const free = choices.find(({ x, y }) => taken.every((p) => Math.abs(p.x - x) > 90 || Math.abs(p.y - y) > 13));
  if (free) taken.push(free);
  return free;
}

export function layout(all: Link[]): Layout {
  const links = select(all);
  const placeIn = (column: number, name?: string): Place => ({ name, column, x: 0, y: 0, before: [] });
  const services = new Map([...columnsOf(links)].map(([name, column]) => [name, placeIn(column, name)]));
  const places = [...services.values()];
  const routes = links.map((link) => {
    const [from, to] = [services.get(link.from)!, services.get(link.to)!];
    const reversed = from.column > to.column;
    const [left, right] = reversed ? [to, from] : [from, to];
    const route = [left];
    for (let column = left.column + 1; column <= right.column; column++) {
      const next = column === right.column ? right : placeIn(column);
      if (next !== right) places.push(next);
      next.before.push(route[route.length - 1]);
      route.push(next);
    }
    return { link, route, reversed };
  });
  const height = arrange(places) + 2 * margin;
  const labels: Point[] = [];
  return {
    width: Math.max(0, ...places.map(({ x }) => x)) + box.width + margin,
    height,
    boxes: [...services].map(([name, { x, y }]) => ({ name, x, y: y - box.height / 2 })),
    lines: routes.map(({ link, route, reversed }) => ({
      link,
      reversed,
      path: pathThrough(route, reversed ? 10 : 0),
      label: placeLabel(route, reversed, labels),
    })),
  };
}
