export const languages = ["json", "yaml", "toml", "text"] as const;
export type Language = (typeof languages)[number];

/** An error or warning about a text. Positions count from 1, and are 0 if unknown. */
export interface Problem {
  severity: "error" | "warning";
  message: string;
  line: number;
  column: number;
}

/** Identifies a resource. The tenant and the namespace are empty if its kind has none. */
export interface Target {
  kind: string;
  tenant: string;
  namespace: string;
  name: string;
}

/** What the user edits: the value of a config entry, or a resource as YAML. */
export interface Content {
  text: string;
  language: Language;
}

/** One write of a resource. */
export interface Version {
  name: string;
  /** The revision in this region, which identifies the version. */
  id: string;
  /** The revision in the home region, which conditions and rollbacks refer to. */
  revision: string;
  region: string;
  author: string;
  time?: string;
  message: string;
}

export interface Stored extends Version, Content {
  /** True for the new version of a running rollout. */
  pending?: boolean;
}
