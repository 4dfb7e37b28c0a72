<!-- Verifies the log of each node once, when it is shown. -->
<script lang="ts">
  import { request } from "../../api/http";
  import type { AuditProblem, VerifyAuditLogResponse } from "../../api/types";
  import Badge from "../../components/Badge.svelte";
  import Card from "../../components/Card.svelte";
  import { cli } from "../../components/cli";
  import Command from "../../components/Command.svelte";
  import ErrorNote from "../../components/ErrorNote.svelte";
  import { count } from "../../components/format";
  import Name from "../../components/Name.svelte";

  // It reads every file, so it has no timeout and, unlike a query, is not repeated.
  const stop = new AbortController();
  const result = request<VerifyAuditLogResponse>("GET", "/audit/verify", { signal: stop.signal });
  $effect(() => () => stop.abort());

  const place = ({ file, line }: AuditProblem): string =>
    [file, Number(line) && `line ${line}`].filter(Boolean).join(", ");
</script>

<Card title="Verification" description="Each node checks its entries against their hash chain and its signed head.">
  <div class="stack" role="status" aria-label="Verification">
    {#await result}
      <p class="muted" aria-busy="true">Verifying. A large log can take several minutes.</p>
    {:then { logs, warnings, unreachable }}
      {#each logs as { node, entries, files, problems } (node)}
        <p class="row">
          <Badge tone={problems.length ? "bad" : "good"}>{problems.length ? "damaged" : "intact"}</Badge>
          <strong><Name value={node} /></strong>
          <span class="muted">{count(entries, "entry", "entries")} in {count(files, "file")}</span>
        </p>
        {#if problems.length}
          <div class="note bad">
            {#each problems as problem, index (index)}
              <p><Name value={[place(problem), problem.message].filter(Boolean).join(": ")} /></p>
            {/each}
            <p>
              <strong>Copy the node's audit directory as evidence, and compare it with your export of the log.</strong>
            </p>
          </div>
        {/if}
      {/each}
      {#each unreachable as node (node)}
        <p class="row">
          <Badge tone="warning">not verified</Badge>
          <strong><Name value={node} /></strong>
          <span class="muted">Verify again when the node responds.</span>
        </p>
      {/each}
      {#each warnings as { node, message }, index (index)}
        <p class="note warning">Node <Name value={node} /> <Name value={message} /></p>
      {/each}
    {:catch error}
      <ErrorNote {error} />
    {/await}
    <Command text={cli("audit", "verify")} label="verify command" />
  </div>
</Card>
