// Axes and paths of the line charts.

/** A line of a chart. A null value is a gap: nothing was measured. */
export interface Series {
  label: string;
  /** A CSS colour. */
  color: string;
  dashed?: boolean;
  values: (number | null)[];
}

/** Returns evenly spaced round values from 0 to at least `max`. */
export function valueTicks(max: number): number[] {
  const magnitude = 10 ** Math.floor(Math.log10(max / 4));
  const step = magnitude * ([1, 2, 5].find((n) => n * magnitude * 4 >= max) ?? 10);
  return Array.from({ length: Math.ceil(max / step) + 1 }, (_, i) => i * step);
}

/** Returns at most `count` round times between two times, all in milliseconds. */
export function timeTicks(from: number, to: number, count: number): number[] {
  const step = 60_000 * ([1, 2, 5].find((minutes) => (to - from) / (minutes * 60_000) <= count) ?? 10);
  const ticks = [];
  for (let time = Math.ceil(from / step) * step; time <= to; time += step) ticks.push(time);
  return ticks;
}

/** Returns an SVG path that breaks at gaps. With round line caps, a single value shows as a dot. */
export function linePath(
  values: (number | null)[],
  x: (index: number) => number,
  y: (value: number) => number,
): string {
  return values
    .map((value, i) => {
      if (value === null) return "";
      const at = `${x(i).toFixed(1)},${y(value).toFixed(1)}`;
      return (values[i - 1] ?? null) === null ? `M${at}h0` : `L${at}`;
    })
    .join("");
}

/** Returns the index of the time that is closest to `time`. */
export function nearest(times: number[], time: number): number {
  const distances = times.map((t) => Math.abs(t - time));
  return distances.indexOf(Math.min(...distances));
}
