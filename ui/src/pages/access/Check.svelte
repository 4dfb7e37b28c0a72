<!-- Asks whether a request would be allowed. The question is in the URL. -->
<script lang="ts">
  import { may } from "../../api/access.svelte";
  import { ApiError, request } from "../../api/http";
  import { query } from "../../api/query.svelte";
  import type { CheckAccessResponse } from "../../api/types";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Command from "../../components/Command.svelte";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import Field from "../../components/Field.svelte";
  import Message from "../../components/Message.svelte";
  import { route, scope, setParams } from "../../shell/router.svelte";
  import { wholeRegion } from "./permissions";
  import { listKinds, verbs, withoutSecret } from "./rbac";
  import { parseSubject, subjectTypes } from "./subjects";

  /** `others` offers subjects other than the caller. */
  let { others = false }: { others?: boolean } = $props();

  const types = $derived(
    subjectTypes.filter(
      ({ id }) => others && (id !== "*/token" || may("list", "binding", "", { tenant: wholeRegion })),
    ),
  );
  const asked = $derived({
    as: others ? route.param("as") : "",
    subject: route.param("subject"),
    verb: route.param("verb"),
    kind: route.param("kind"),
    name: route.param("name"),
  });
  // The form starts again from the URL whenever that changes.
  const draft = $derived.by(() => {
    const fields = $state({ ...asked, verb: asked.verb || "put", kind: asked.kind || "route" });
    return fields;
  });

  const kinds = query(listKinds);
  const answer = query(() => (asked.verb ? ask() : undefined), { on: ["role", "binding"] });

  async function ask(): Promise<CheckAccessResponse> {
    const { as, verb, kind, name } = asked;
    const type = subjectTypes.find(({ id }) => id === as);
    const subject = type && parseSubject(type, asked.subject);
    if (as && !subject) {
      throw new ApiError({ kind: "invalid", message: `the subject must have the form ${type?.form ?? "of its type"}` });
    }
    const tenant = as === "*/token" ? wholeRegion : scope.tenant;
    const body = { tenant, namespace: scope.namespace, verb, kind, name, subjects: subject ? [subject] : [] };
    return request("POST", "/access-check", { body, repeatable: true });
  }

  // Without its tenant, the CLI would also look for a region-wide token of that name.
  const prefix = $derived(asked.as === "token" ? `${scope.tenant}/token` : asked.as);
  const command = $derived(
    cli(
      "rbac",
      "check",
      scopeFlags(),
      !!prefix && ["--as", `${prefix}:${asked.subject}`],
      asked.name.startsWith("-") && "--",
      asked.verb,
      asked.kind,
      asked.name || false,
    ),
  );

  function submit(event: SubmitEvent): void {
    event.preventDefault();
    setParams({ ...draft, subject: draft.as && withoutSecret(draft.subject), name: withoutSecret(draft.name) });
  }
</script>

<Card
  title="Check access"
  description="Find out whether a request in {scope.tenant}/{scope.namespace} would be allowed, and why."
>
  <div class="stack">
    <form aria-label="Check access" onsubmit={submit}>
      {#if others}
        <Field label="Who">
          <select bind:value={draft.as}>
            <option value="">You</option>
            {#each types as { id, title } (id)}<option value={id}>{title}</option>{/each}
          </select>
        </Field>
        {#if draft.as}
          <Field label="Subject">
            <input
              required
              autocomplete="off"
              placeholder={types.find(({ id }) => id === draft.as)?.form}
              bind:value={draft.subject}
            />
          </Field>
        {/if}
      {/if}
      <Field label="Verb">
        <select bind:value={draft.verb}>
          {#each verbs as verb (verb)}<option>{verb}</option>{/each}
        </select>
      </Field>
      <Field label="Kind">
        <select bind:value={draft.kind}>
          {#each kinds.data ?? [draft.kind] as kind (kind)}<option>{kind}</option>{/each}
        </select>
      </Field>
      <Field label="Name"><input placeholder="All names" bind:value={draft.name} /></Field>
      <button class="primary">Check</button>
    </form>
    {#if answer.data}
      <div
        class={["note", { good: answer.data.allowed, warning: !answer.data.allowed }]}
        role="status"
        aria-label="Decision"
      >
        <p><strong>{answer.data.allowed ? "Allowed" : "Denied"}</strong></p>
        <p><Message text={answer.data.reason} /></p>
        {#if asked.as === "oidc" && !answer.data.allowed}<p>
            The user's groups are not considered. Check each of them too.
          </p>{/if}
      </div>
      <Command text={command} />
    {:else if answer.error}
      <ErrorNote error={answer.error} />
    {/if}
  </div>
</Card>

<style>
  form {
    display: flex;
    flex-wrap: wrap;
    align-items: flex-end;
    gap: 12px;
  }
  form > :global(div) {
    flex: 1 1 140px;
  }
</style>
