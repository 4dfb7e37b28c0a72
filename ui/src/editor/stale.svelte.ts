// Decides whether the local copy of another region's records is old.
import { SvelteMap } from "svelte/reactivity";
import { localLabel } from "../api/session.svelte";
import { duration, seconds } from "../components/format";

export interface Copy {
  region: string;
  age?: string;
}

/** The age in seconds that a copy does not reach while its home region is reachable. */
export const oldAge = 10;

const ageOf = ({ age }: Copy): number => seconds(age) ?? Number.MAX_VALUE;

/** Returns one old copy for each region, oldest first. A copy of unknown age is old. */
export function oldCopies(copies: (Copy | undefined)[] = []): Copy[] {
  const old = copies.flatMap((copy) => (copy && copy.region !== localLabel() && ageOf(copy) > oldAge ? copy : []));
  return Object.values(Object.fromEntries(old.map((copy) => [copy.region, copy]))).sort((a, b) => ageOf(b) - ageOf(a));
}

export const ageText = ({ age }: Copy): string => (age ? `${duration(age)} old` : "of unknown age");

/** The old copies that each part of the page depends on. */
export const reported = new SvelteMap<symbol, Copy[]>();

export const oldCopiesOnPage = (): Copy[] => oldCopies([...reported.values()].flat());
