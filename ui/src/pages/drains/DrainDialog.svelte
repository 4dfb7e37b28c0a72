<!-- The dialog of a drain or an undrain. Its dry run must pass before the change can be confirmed. -->
<script lang="ts" module>
  import type { Place } from "./drain";

  /** Opens the dialog. Without a place, the user selects one. */
  export type Order = (verb: "drain" | "undrain", place?: Place) => Promise<void>;
</script>

<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { api } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import { session } from "../../api/session.svelte";
  import type { DrainRegionResponse } from "../../api/types";
  import { act } from "../../components/action.svelte";
  import { cli } from "../../components/cli";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import Field from "../../components/Field.svelte";
  import { count } from "../../components/format";
  import { regions } from "../../remote/regions.svelte";
  import { href, navigate } from "../../shell/router.svelte";
  import { placeOf } from "./drain";
  import Services from "./Services.svelte";

  const minutes = [1, 5, 10, 30, 60];

  let shown = $state.raw<{ undrain: boolean; fixed: boolean }>();
  let region = $state("");
  let zone = $state("");
  /** In minutes. Zero moves the traffic at once, and makes the drain last until it is ended. */
  let over = $state(0);
  let length = $state(0);

  const targets = $derived(
    [session.user?.region ?? "", ...regions.others.map((other) => other.region)].filter((name) =>
      may("admin", "region", name),
    ),
  );

  /** The steps are part of a rehearsal, so they must end before it does. */
  const fits = (steps: number): boolean => !length || steps < length;
  function setLength(value: number): void {
    length = value;
    if (!fits(over)) over = minutes.findLast(fits) ?? 0;
  }

  const period = (value: number): string | undefined => (value ? `${60 * value}s` : undefined);
  const send = (dry_run: boolean) =>
    api.post<DrainRegionResponse>("/drains", {
      region,
      zone: zone.trim(),
      undrain: shown?.undrain,
      over: period(over),
      duration: period(length),
      dry_run,
    });
  const preview = query(() => (shown && region ? send(true) : undefined));

  export const open: Order = async (verb, place) => {
    const undrain = verb === "undrain";
    shown = { undrain, fixed: !!place };
    [region, zone, over, length] = [place?.region ?? "", place?.zone ?? "", undrain ? 0 : 10, 0];
    const here = session.user?.region ?? "this region";
    // Only the region that ordered a drain can end it for the namespaces that it does not share.
    const author = undrain && place?.author !== here && place?.author;
    const except = author ? `, except in the namespaces that ${author} does not share` : "";
    let id = "";
    const ordered = await act({
      title: place ? `${undrain ? "End" : "Continue"} the drain of ${placeOf(place)}?` : "Drain a region or a zone",
      text: undrain
        ? `The traffic returns${except}. The instances must be running.`
        : place
          ? "In steps, the drain pauses again if errors rise. Moving the traffic at once accepts the errors."
          : `The traffic of all callers in ${here} moves away. In other regions, only that of the namespaces shared with ${here} does. The instances stay registered, and the drain pauses if errors rise.`,
      confirm: undrain ? "End drain" : "Drain",
      destructive: !undrain,
      form,
      ready: () => !!preview.data && !preview.error,
      command: () =>
        cli(
          ["region", verb, region || "REGION"],
          !!zone.trim() && ["--zone", zone.trim()],
          over > 0 && ["--over", `${over}m`],
          length > 0 && ["--for", `${length}m`],
        ),
      async run() {
        const { report } = await send(false);
        id = report?.drain?.id ?? "";
        return report;
      },
      done: undrain ? `The traffic is returning${except}.` : "The drain has started.",
    });
    shown = undefined;
    if (ordered && (!undrain || author)) navigate(href(["drains", id]));
  };
</script>

{#snippet form()}
  <div class="grid" style:--column="200px">
    {#if !shown?.fixed}
      <Field label="Region">
        <select required bind:value={region}>
          <option value="" disabled>Select a region</option>
          {#each targets as name (name)}<option>{name}</option>{/each}
        </select>
      </Field>
      <Field label="Zone"><input autocomplete="off" placeholder="All zones" bind:value={zone} /></Field>
    {/if}
    <Field label="Move the traffic">
      <select bind:value={over}>
        <option value={0}>At once</option>
        {#each minutes as value (value)}<option {value} disabled={!fits(value)}>
            Over {count(value, "minute")}
          </option>{/each}
      </select>
    </Field>
    {#if !shown?.fixed}
      <Field label="Duration">
        <select bind:value={() => length, setLength}>
          <option value={0}>Until it is ended</option>
          {#each minutes as value (value)}<option {value}>Rehearse for {count(value, "minute")}</option>{/each}
        </select>
      </Field>
    {/if}
  </div>
  {#if preview.error}
    <ErrorNote error={preview.error} retry={() => preview.refresh()} />
  {:else if preview.data?.report}
    <div class="preview"><Services report={preview.data.report} preview /></div>
  {:else}
    <p class="note" role="status">
      {region ? "Checking where the traffic would go…" : "A dry run shows where the traffic would go."}
    </p>
  {/if}
{/snippet}

<style>
  .preview {
    overflow: clip;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    font-size: 13px;
  }
  .preview :global([role="group"]) {
    max-height: 240px;
  }
</style>
