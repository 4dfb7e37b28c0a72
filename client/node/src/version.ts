// Semantic versions, as flag conditions compare them.

export interface Version {
  readonly numbers: readonly number[];
  readonly prerelease: readonly string[];
}

const PATTERN = /^v?(\d{1,15}(?:\.\d{1,15}){0,2})(?:-([\dA-Za-z.-]+))?(?:\+([\dA-Za-z.-]+))?$/;

export function parseVersion(text: string): Version | undefined {
  const match = PATTERN.exec(text);
  if (!match) return undefined;
  const [numbers = [], prerelease = [], build = []] = match.slice(1).map((part) => part?.split("."));
  if (prerelease.includes("") || build.includes("")) return undefined;
  return { numbers: numbers.map(Number), prerelease };
}

/** Returns a negative number if `a` precedes `b`, a positive one if it follows, and otherwise 0. */
export function compareVersions(a: Version, b: Version): number {
  for (let i = 0; i < 3; i++) {
    const order = (a.numbers[i] ?? 0) - (b.numbers[i] ?? 0);
    if (order !== 0) return order;
  }
  if (a.prerelease.length === 0 || b.prerelease.length === 0) return b.prerelease.length - a.prerelease.length;
  for (const [i, identifier] of a.prerelease.entries()) {
    const other = b.prerelease[i];
    const order = other === undefined ? 1 : compareIdentifiers(identifier, other);
    if (order !== 0) return order;
  }
  return a.prerelease.length - b.prerelease.length;
}

function compareIdentifiers(a: string, b: string): number {
  const [numericA, numericB] = [/^\d+$/.test(a), /^\d+$/.test(b)];
  if (numericA !== numericB) return numericA ? -1 : 1;
  if (numericA) {
    [a, b] = [a.replace(/^0+/, ""), b.replace(/^0+/, "")];
    if (a.length !== b.length) return a.length - b.length;
  }
  return a < b ? -1 : Number(a > b);
}
