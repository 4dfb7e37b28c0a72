// The CodeMirror editor. Editor.svelte imports this module on demand.
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { yaml } from "@codemirror/lang-yaml";
import {
  bracketMatching,
  HighlightStyle,
  indentOnInput,
  StreamLanguage,
  syntaxHighlighting,
} from "@codemirror/language";
import { toml } from "@codemirror/legacy-modes/mode/toml";
import { type Diagnostic, lintGutter, setDiagnostics } from "@codemirror/lint";
import { openSearchPanel, search, searchKeymap } from "@codemirror/search";
import { Annotation, Compartment, EditorState, type Extension, type Text } from "@codemirror/state";
import { EditorView, highlightActiveLineGutter, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import type { Language, Problem } from "./types";

export interface Settings {
  language: Language;
  label: string;
  readonly: boolean;
}

export interface CodeEditor {
  configure(settings: Settings): void;
  /** Replaces the text without reporting a change. The user can undo it. */
  setText(text: string): void;
  setProblems(problems: Problem[]): void;
  goTo(line: number, column: number): void;
  openSearch(): void;
  destroy(): void;
}

const languages: Record<Language, () => Extension> = {
  json,
  yaml,
  toml: () => StreamLanguage.define(toml),
  text: () => [],
};

// Custom properties are inherited by the shadow root, so one style serves both themes.
const highlighting = HighlightStyle.define([
  { tag: [tags.propertyName, tags.definition(tags.propertyName)], color: "var(--code-key)" },
  { tag: [tags.string, tags.special(tags.string)], color: "var(--code-string)" },
  {
    tag: [tags.number, tags.bool, tags.null, tags.atom, tags.keyword, tags.labelName, tags.typeName],
    color: "var(--code-literal)",
  },
  { tag: [tags.comment, tags.meta], color: "var(--code-muted)" },
]);

const theme = EditorView.theme({
  "&": { maxHeight: "60vh" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { font: "inherit", overflow: "auto" },
  ".cm-content, .cm-gutter": { minHeight: "220px" },
  ".cm-content": { padding: "8px 0", caretColor: "currentColor" },
  ".cm-gutters": { background: "var(--code-gutter)", color: "var(--code-muted)", border: "none" },
  ".cm-lineNumbers .cm-gutterElement": { minWidth: "32px" },
  ".cm-activeLineGutter": { background: "none" },
  "&.cm-focused .cm-activeLineGutter": { color: "var(--code-text)" },
  ".cm-specialChar": { color: "var(--code-error)" },
  ".cm-tooltip": { background: "var(--code-gutter)", border: "1px solid var(--code-border)", maxWidth: "36rem" },
  ".cm-panels": { background: "var(--code-gutter)", color: "var(--code-text)", borderColor: "var(--code-border)" },
  ".cm-panel.cm-search": { padding: "6px 32px 6px 12px" },
  ".cm-panel.cm-search label": { display: "inline-block", fontSize: "inherit" },
  ".cm-panel.cm-search [name=close]": { top: "6px", width: "24px", height: "24px", color: "inherit" },
  ".cm-textfield, .cm-button, .cm-button:active": {
    background: "none",
    color: "inherit",
    font: "inherit",
    border: "1px solid var(--code-border)",
    borderRadius: "4px",
  },
  // The editor has only one selection, so it cannot select all matches.
  ".cm-search [name=select]": { display: "none" },
  ".cm-searchMatch": { background: "none", outline: "1px solid var(--code-literal)" },
  ".cm-searchMatch-selected": { background: "var(--code-gutter)", outlineWidth: "2px" },
  ".cm-lint-marker": { width: "0.8em", height: "0.8em", marginTop: "0.4em" },
});

const external = Annotation.define<boolean>();

// When Chromium replaces a selection itself, it preserves the colours in a style attribute, which
// the content security policy reports.
const replaceSelection = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    if (inputType !== "insertText" || !data || view.state.readOnly) return false;
    if (view.state.selection.main.empty && !data.includes("\n")) return false;
    view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type", scrollIntoView: true });
    return true;
  },
});

function configuration(s: Settings): Extension {
  return [
    languages[s.language](),
    EditorState.readOnly.of(s.readonly),
    EditorView.contentAttributes.of({ "aria-label": s.label, tabindex: "0" }),
  ];
}

/** Returns the offset of a position whose column counts characters, or 0 for the first non-blank. */
function offset(doc: Text, lineNumber: number, column: number): number {
  const line = doc.line(Math.min(Math.max(lineNumber, 1), doc.lines));
  if (column < 1) return line.from + Math.max(line.text.search(/\S/), 0);
  return line.from + [...line.text.slice(0, 2 * column)].slice(0, column - 1).join("").length;
}

function diagnostic(doc: Text, p: Problem): Diagnostic {
  const from = offset(doc, p.line, p.column);
  return { from, to: Math.min(doc.lineAt(from).to, from + 200), severity: p.severity, message: p.message };
}

/**
 * Mounts an editor in a shadow root of host. There CodeMirror uses adopted style sheets instead of
 * a style element, which the content security policy forbids. Tab is not bound, so it moves the
 * focus.
 */
export function mount(
  host: HTMLElement,
  text: string,
  settings: Settings,
  onchange: (text: string) => void,
): CodeEditor {
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const configured = new Compartment();
  const view = new EditorView({
    root,
    parent: root,
    doc: text,
    extensions: [
      lineNumbers(),
      lintGutter(),
      highlightActiveLineGutter(),
      highlightSpecialChars(),
      history(),
      indentOnInput(),
      bracketMatching(),
      EditorView.lineWrapping,
      syntaxHighlighting(highlighting),
      theme,
      replaceSelection,
      search({ top: true, literal: true }),
      // Editor.svelte handles Mod-f for the whole page.
      keymap.of([
        ...searchKeymap.filter(({ key }) => ["F3", "Mod-g", "Escape"].includes(key ?? "")),
        ...defaultKeymap,
        ...historyKeymap,
      ]),
      configured.of(configuration(settings)),
      EditorView.updateListener.of((update) => {
        if (update.docChanged && !update.transactions.some((t) => t.annotation(external)))
          onchange(update.state.doc.toString());
      }),
    ],
  });
  return {
    configure: (s) => view.dispatch({ effects: configured.reconfigure(configuration(s)) }),
    setText(next) {
      if (next === view.state.doc.toString()) return;
      const anchor = Math.min(view.state.selection.main.head, next.length);
      view.dispatch({
        changes: { from: 0, to: view.state.doc.length, insert: next },
        selection: { anchor },
        annotations: external.of(true),
      });
    },
    setProblems(problems) {
      const located = problems.filter((p) => p.line > 0).map((p) => diagnostic(view.state.doc, p));
      view.dispatch(setDiagnostics(view.state, located));
    },
    goTo(line, column) {
      view.dispatch({ selection: { anchor: offset(view.state.doc, line, column) }, scrollIntoView: true });
      view.focus();
    },
    openSearch: () => void openSearchPanel(view),
    destroy: () => view.destroy(),
  };
}
