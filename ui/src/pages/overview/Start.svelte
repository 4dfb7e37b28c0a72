<script lang="ts">
  import { may } from "../../api/access.svelte";
  import Card from "../../components/Card.svelte";
  import { cli, scopeFlags } from "../../components/cli";
  import Command from "../../components/Command.svelte";
  import { scope } from "../../shell/router.svelte";
</script>

<Card title="Get started" description="{scope.tenant}/{scope.namespace} has no services yet.">
  <div class="steps">
    {#if may("put", "instance", "web/10.0.0.1-80")}
      <div class="step">
        <h3>Register a service</h3>
        <p class="muted">It appears here, in DNS and in every proxy.</p>
        <Command text={cli("service", "register", "web", "--address", "10.0.0.1", "--port", "80", scopeFlags())} />
      </div>
    {/if}
    <div class="step">
      <h3>Explore an example</h3>
      <p class="muted">Run a small shop in three regions on your own machine.</p>
      <Command text="supercluster dev --demo --regions 3" />
    </div>
  </div>
</Card>

<style>
  .steps {
    display: flex;
    flex-wrap: wrap;
    gap: 16px 48px;
  }
  .step {
    flex: 1 1 auto;
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    align-content: start;
    gap: 4px;
  }
  h3 {
    font-size: 14px;
  }
</style>
