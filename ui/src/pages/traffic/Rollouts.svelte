<script lang="ts">
  import { may, maySome } from "../../api/access.svelte";
  import { api, ApiError, listAll } from "../../api/http";
  import { policyKinds } from "../../api/policies";
  import { query } from "../../api/query.svelte";
  import type { AnswerCounts, ListRolloutsResponse, RolloutStatus } from "../../api/types";
  import { percent } from "../../charts/format";
  import { act } from "../../components/action.svelte";
  import Badge, { type Tone } from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Empty from "../../components/Empty.svelte";
  import Field from "../../components/Field.svelte";
  import { enumText, number } from "../../components/format";
  import Load from "../../components/Load.svelte";
  import Message from "../../components/Message.svelte";
  import Name from "../../components/Name.svelte";
  import Table from "../../components/Table.svelte";
  import Time from "../../components/Time.svelte";
  import { findKind, targetOf } from "../../editor/kinds";
  import { atHome, readCandidate, read as readStored } from "../../editor/read";
  import StaleHome from "../../editor/StaleHome.svelte";
  import { href, inScope, scope } from "../../shell/router.svelte";
  import Candidate from "./Candidate.svelte";

  const answers = $derived(policyKinds.map((kind) => may("list", kind)));
  const limited = $derived(answers.includes(undefined) ? undefined : answers.includes(false));
  const listable = $derived(policyKinds.some((kind) => maySome("list", kind)));
  const read = async () =>
    !listable
      ? []
      : listAll("/rollouts", { ...scope, allowed_only: limited }, (page: ListRolloutsResponse) => page.rollouts);
  const rollouts = query(() => (limited === undefined ? undefined : read()), {
    on: (change) => inScope(change) && !["instance", "config"].includes(change.kind),
    poll: 1000,
  });

  const controls = {
    Promote: { text: "All proxies and regions receive the new version at once.", done: "promoted" },
    Stop: { text: "All proxies return to the old version. You can retry the rollout later.", done: "stopped" },
    Retry: { text: "The rollout starts again at its first step.", done: "restarted" },
    Discard: {
      text: "The rollout is deleted. The policy is unchanged, and its history keeps the new version.",
      done: "discarded",
    },
  };
  type Control = keyof typeof controls;

  const states: Record<string, { tone: Tone; offers: Control[] }> = {
    running: { tone: "info", offers: ["Promote", "Stop"] },
    waiting: { tone: "warning", offers: ["Promote", "Stop"] },
    promoted: { tone: "good", offers: ["Discard"] },
    "rolled back": { tone: "bad", offers: ["Retry", "Promote", "Discard"] },
    stopped: { tone: "neutral", offers: ["Retry", "Promote", "Discard"] },
  };

  let message = $state("");

  async function readVersions({ kind, name }: RolloutStatus) {
    const info = await findKind(kind);
    const target = info && targetOf(info, name);
    const candidate = target && (await readCandidate(info, target, {}));
    if (!candidate) throw new ApiError({ kind: "not-found", message: "the rollout no longer exists" });
    // A local copy can lag behind the home. It is used only if the home does not respond.
    const stored = await readStored(info, target, false, atHome).catch(() => readStored(info, target, false));
    return { candidate, stored };
  }

  /** The versions are read once, so that the dialog never changes to another version than the user has reviewed. */
  let shown = $state.raw<{ rollout: RolloutStatus; loaded?: Awaited<ReturnType<typeof readVersions>> }>();
  const readOnce = async (of: NonNullable<typeof shown>) => (of.loaded ??= await readVersions(of.rollout));
  const versions = query(() => shown && readOnce(shown));

  async function control(rollout: RolloutStatus, verb: Control): Promise<void> {
    const { kind, name } = rollout;
    [message, shown] = ["", { rollout }];
    // A rollout can be stopped even if its version cannot be shown. Release 0.5.0 reports no revision.
    const revision = () => (versions.data?.candidate ?? rollout).revision?.replace(/^0$/, "") || undefined;
    const action = `ROLLOUT_ACTION_${verb.toUpperCase()}`;
    await act({
      title: `${verb} the rollout of ${kind} ${name}?`,
      text: controls[verb].text,
      confirm: verb,
      destructive: verb === "Discard",
      form,
      ready: () => !!versions.data || verb === "Stop" || verb === "Discard",
      command: () =>
        cli(
          ["rollout", verb.toLowerCase(), kind, name],
          !!revision() && ["--if-revision", revision()],
          !!message && ["-m", message],
          scopeFlags(),
        ),
      run: () =>
        api.post(`/rollouts/${kind}/${name}`, { ...scope, action, expect_revision: revision(), options: { message } }),
      done: `The rollout was ${controls[verb].done}.`,
    });
    shown = undefined;
    rollouts.refresh();
  }

  function errors(counts?: AnswerCounts): string {
    const failed = Number(counts?.refused) + Number(counts?.failed);
    const all = failed + Number(counts?.succeeded);
    return all ? `${percent((100 * failed) / all)} of ${number(all)}` : "–";
  }
</script>

{#snippet form()}
  <Load query={versions}>
    {#snippet children(loaded)}<Candidate {...loaded} />{/snippet}
  </Load>
  <Field label="Reason" hint="Optional."><input bind:value={message} /></Field>
{/snippet}

<StaleHome kinds={policyKinds} />

<Card
  title="Rollouts"
  description="The latest rollout of each policy. Errors are responses with status 400 to 599."
  flush
>
  {#if limited}<p class="note">Policies that your roles do not let you list are not shown.</p>{/if}
  <Load query={rollouts}>
    {#snippet children(rows)}
      <Table
        label="Rollouts"
        columns={["Policy", "State", "Step", "Canaries", ">Errors, new", ">Errors, old", "Since", "Actions"]}
        {rows}
        key={({ kind, name }) => `${kind}/${name}`}
      >
        {#snippet cells(rollout)}
          {const { kind, name, step, steps, progress } = $derived(rollout)}
          {const phase = $derived(enumText(String(rollout.state), "ROLLOUT_STATE_"))}
          <td><a href={href(["resources", kind, name])}><Name value="{kind} {name}" /></a></td>
          <td>
            <Badge tone={states[phase]?.tone}>{phase}</Badge>
            {#if rollout.reason}<div><small class="muted"><Message text={rollout.reason} /></small></div>{/if}
          </td>
          <td class="nowrap">
            {step ? `${step} of ${steps.length}` : "not started"}
            <div><small class="muted">{steps.map((share) => `${share}%`).join(" → ")}</small></div>
          </td>
          <td>
            <span class="nowrap">{progress?.canaries ?? 0} of {progress?.proxies ?? 0}</span>
            {#if progress?.canary_ids.length}<div>
                <small class="muted"><Name value={progress.canary_ids.join(", ")} /></small>
              </div>{/if}
          </td>
          <td class="number">{errors(progress?.new_version)}</td>
          <td class="number">{errors(progress?.old_version)}</td>
          <td><Time value={rollout.since} /></td>
          <td class="actions">
            {#each may("put", kind, name) ? (states[phase]?.offers ?? []) : [] as verb (verb)}
              <button class="small" aria-label="{verb} {kind} {name}" onclick={() => control(rollout, verb)}>
                {verb}
              </button>
            {/each}
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No policy {limited ? 'that you may list' : 'in this namespace'} has a rollout">
            Add <code>rollout: &#123;&#125;</code> to a policy to try its next version on a few proxies first. Rollouts are
            listed in the home region of the policy.
          </Empty>
        {/snippet}
      </Table>
    {/snippet}
  </Load>
</Card>

<style>
  button:not(:first-child) {
    margin-left: 6px;
  }
</style>
