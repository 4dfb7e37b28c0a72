<!-- Lists the versions of a resource of any kind, with the changes of each and a rollback. -->
<script lang="ts">
  import { untrack } from "svelte";
  import { api, ApiError } from "../api/http";
  import { query } from "../api/query.svelte";
  import { localLabel } from "../api/session.svelte";
  import type { KindInfo } from "../api/types";
  import { act } from "../components/action.svelte";
  import Badge from "../components/Badge.svelte";
  import Card from "../components/Card.svelte";
  import Empty from "../components/Empty.svelte";
  import ErrorNote from "../components/ErrorNote.svelte";
  import Field from "../components/Field.svelte";
  import Load from "../components/Load.svelte";
  import Name from "../components/Name.svelte";
  import Time from "../components/Time.svelte";
  import { route, setParams } from "../shell/router.svelte";
  import { rollbackCommand } from "./commands";
  import Diff from "./Diff.svelte";
  import { allowed, concerns, findKind, placeOf, targetOf } from "./kinds";
  import { pathOf, readHistory, type PastVersion } from "./read";
  import type { Target } from "./types";

  /** The resource is in the tenant and namespace of the URL, or region-wide with `?region-wide`. */
  let { kind, name }: { kind: string; name: string } = $props();

  async function requireKind(name: string): Promise<KindInfo> {
    const found = await findKind(name);
    if (!found) throw new ApiError({ kind: "unsupported", message: `the server has no kind ${name}` });
    return found;
  }

  const info = query(() => requireKind(kind));
  // The key keeps the history from being read again when other parameters of the URL change.
  const key = $derived(info.data && JSON.stringify(targetOf(info.data, name)));
  const target = $derived(key ? (JSON.parse(key) as Target) : undefined);
  const history = query(() => info.data && target && readHistory(info.data, target), {
    on: (change) => !!target && concerns(target, change),
  });

  const versions = $derived(history.data ?? []);
  const position = $derived(
    Math.max(
      0,
      versions.findIndex(({ revision }) => revision === route.param("version")),
    ),
  );
  const selected = $derived(versions.at(position));
  /** The position of the version in the store. Versions that were never promoted are not. */
  const current = $derived(versions.findIndex(({ candidate }) => !candidate));
  const previous = $derived(versions.slice(position + 1).find(({ candidate }) => !candidate));
  const oldest = $derived(!previous && !selected?.candidate);
  const restorable = $derived(position !== current && !selected?.deleted && selected?.candidate !== "pending");
  const home = $derived(versions.at(0)?.region);
  const isCopy = $derived(!!home && home !== localLabel());
  const selectedId = $derived(selected?.id);

  const contentOf = async (version?: PastVersion) => (!version || version.deleted ? null : version.content());
  const both = (before?: PastVersion, after?: PastVersion) => Promise.all([contentOf(before), contentOf(after)]);

  // Versions never change, so a newer list is no reason to read them again.
  const change = query(() => (selectedId ? untrack(() => both(previous, selected)) : undefined));

  let rollback = $state.raw<[PastVersion | undefined, PastVersion]>();
  const preview = query(() => rollback && both(...rollback));
  let message = $state("");

  async function restore(target: Target, version: PastVersion): Promise<void> {
    const newest = versions.find(({ candidate }) => !candidate || candidate === "pending");
    const revision = info.data?.conditional_put && !newest?.deleted ? newest?.revision : undefined;
    const effect = version.candidate ? "starts a rollout, because it was never promoted" : "takes effect at once";
    const ends = newest?.candidate ? ` It replaces revision ${newest.revision}, which is rolling out.` : "";
    [rollback, message] = [[newest, version], ""];
    const done = await act({
      title: `Roll back ${name} to revision ${version.revision}?`,
      text: `The content of that revision is written as a new version, and ${effect}.${ends}`,
      confirm: "Roll back",
      destructive: true,
      form,
      command: () => rollbackCommand(target, version.revision, { revision, message }),
      run: () =>
        api.post(`/resource-rollback/${pathOf(target)}`, {
          ...placeOf(target),
          to_revision: version.revision,
          expect_revision: revision,
          options: { message },
        }),
      done: `Revision ${version.revision} was restored.`,
    });
    if (done) setParams({ version: "" });
  }
</script>

{#snippet form()}
  <Load query={preview}>
    {#snippet children([before, after])}<Diff {before} {after} label="Changes of the rollback" compact />{/snippet}
  </Load>
  <Field label="Message" hint="Optional. The history shows it."><input bind:value={message} /></Field>
{/snippet}

<Card title="History" flush>
  {#if info.error}<ErrorNote error={info.error} retry={() => info.refresh()} />{:else}
    <Load query={history}>
      {#if selected && target}
        <div class="history">
          <ol aria-label="Versions">
            {#each versions as version, i (version.id)}
              <li>
                <button
                  aria-current={i === position ? "true" : undefined}
                  onclick={() => setParams({ version: i ? version.revision : "" })}
                >
                  <span class="row">
                    <strong>Revision {version.revision}</strong>
                    {#if version.deleted}
                      <Badge>Deleted</Badge>
                    {:else if version.candidate}
                      <Badge tone={version.candidate === "pending" ? "warning" : "neutral"}>
                        {version.candidate[0].toUpperCase() + version.candidate.slice(1)}
                      </Badge>
                    {:else if i === current}
                      <Badge tone="info">Current</Badge>
                    {/if}
                  </span>
                  <small class="muted">
                    <Name value={version.author || "unknown"} /> · <Time value={version.time} />
                  </small>
                  {#if version.message}<small class="message"><Name value={version.message} /></small>{/if}
                </button>
              </li>
            {/each}
          </ol>
          <div class="change">
            <div class="row">
              <h3>
                {#if !oldest}Changes in revision {selected.revision}{:else if isCopy}Oldest version in this region{:else}Oldest
                  kept version{/if}
              </h3>
              {#if restorable && allowed("put", target) && allowed("get", target)}
                <button class="small" onclick={() => restore(target, selected)}>Roll back to this version</button>
              {/if}
            </div>
            {#if oldest && isCopy}
              <p class="muted">
                This region has only the versions that it received. The home region, {home}, may have older ones.
              </p>
            {/if}
            {#if selected.message}<p><Name value={selected.message} /></p>{/if}
            <Load query={change}>
              {#snippet children([before, after])}<Diff {before} {after} label="Changes in this version" />{/snippet}
            </Load>
          </div>
        </div>
      {:else}
        <Empty title="No versions yet">Each write is listed here with its author, time and message.</Empty>
      {/if}
    </Load>{/if}
</Card>

<style>
  .history {
    display: flex;
    flex-wrap: wrap;
    margin: -1px 0 0 -1px;
  }
  ol,
  .change {
    min-width: 0;
    border: solid var(--border);
    border-width: 1px 0 0 1px;
  }
  ol {
    flex: 1 1 240px;
    max-height: 520px;
    margin: 0;
    padding: 6px;
    overflow-y: auto;
    list-style: none;
  }
  li button {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    gap: 0;
    width: 100%;
    padding: 6px 10px;
    border: 0;
    font-weight: 400;
    text-align: left;
    white-space: normal;
  }
  li button[aria-current] {
    background: var(--accent-soft);
  }
  .message {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .change {
    display: grid;
    flex: 999 1 380px;
    grid-template-columns: minmax(0, 1fr);
    align-content: start;
    gap: 6px;
    padding: 12px 16px 16px;
  }
  .change > .row {
    justify-content: space-between;
    min-height: 26px;
  }
  h3 {
    font-size: 14px;
  }
</style>
