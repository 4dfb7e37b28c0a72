import "./styles/theme.css";
import "./styles/base.css";
import "./styles/controls.css";
import { mount } from "svelte";
import { startChanges } from "./api/changes.svelte";
import { loadServers } from "./api/servers.svelte";
import { startSession } from "./api/session.svelte";
import { callbackPath } from "./api/sso";
import App from "./shell/App.svelte";
import Callback from "./shell/Callback.svelte";
import { startRouter } from "./shell/router.svelte";

if (location.pathname === callbackPath) {
  mount(Callback, { target: document.body });
} else {
  void startSession();
  void loadServers();
  startRouter();
  startChanges();
  mount(App, { target: document.body });
}
