<!-- A toggle that shows stored state. It moves when the change has been stored, not when it is pressed. -->
<script lang="ts">
  let { label, on, disabled, onclick }: { label: string; on: boolean; disabled: boolean; onclick: () => void } =
    $props();
</script>

<button role="switch" aria-checked={on} aria-label={label} {disabled} {onclick}><span></span></button>

<style>
  button,
  button:hover {
    justify-content: flex-start;
    width: 42px;
    min-height: 24px;
    padding: 2px;
    border-color: transparent;
    border-radius: 12px;
    background: var(--muted);
  }
  button[aria-checked="true"] {
    justify-content: flex-end;
    background: var(--accent);
  }
  span {
    width: 18px;
    height: 18px;
    border: 1px solid transparent;
    border-radius: 50%;
    background: var(--surface);
  }
</style>
