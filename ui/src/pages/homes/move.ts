// Moves the home of a placement, as `namespace move` and `placement move` do.
import { api, ApiError } from "../../api/http";
import type { MoveHomeResponse, MoveProgress, Placement } from "../../api/types";
import { cli, scopeFlags } from "../../components/cli";

export type Place = Pick<Placement, "tenant" | "namespace" | "prefix">;

export const pathOf = ({ tenant, namespace, prefix }: Place): string =>
  [tenant, namespace, prefix].filter(Boolean).join("/");

export function moveCommand({ tenant, namespace, prefix }: Place, to: string): string {
  if (!prefix) return cli("namespace", "move", namespace, "--to", to, scopeFlags({ tenant }));
  return cli(
    "placement",
    "move",
    "--to",
    to,
    scopeFlags({ tenant, namespace }),
    prefix.startsWith("-") && "--",
    prefix,
  );
}

/** The dialog cannot be closed while it waits, so it waits only this many milliseconds. */
const patience = 30_000;

/** Repeats the call until the move or its dry run is done. The server holds each call for a few seconds. */
export async function move(
  { tenant, namespace, prefix }: Place,
  to: string,
  dry_run: boolean,
  report?: (waiting: string) => void,
): Promise<MoveProgress> {
  const deadline = performance.now() + patience;
  for (let id: string | undefined; ;) {
    const { progress } = await api.post<MoveHomeResponse>("/federation/move", {
      tenant,
      namespace,
      prefix,
      to,
      dry_run,
      id,
    });
    if (progress?.done) return progress;
    if (performance.now() > deadline) {
      const hint = dry_run ? "nothing was changed" : "the move may have begun; repeat it to continue";
      throw new ApiError({ kind: "deadline", message: `still waiting: ${progress?.waiting}`, hint });
    }
    id = progress?.placements.at(0)?.id;
    report?.(progress?.waiting ?? "");
  }
}
