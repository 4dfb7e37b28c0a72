import "./styles/theme.css";
import "./styles/base.css";
import "./styles/controls.css";
import { mount } from "svelte";
import { startChanges } from "./api/changes.svelte";
import { loadServers } from "./api/servers.svelte";
import { startSession } from "./api/session.svelte";
import App from "./shell/App.svelte";
import { startRouter } from "./shell/router.svelte";

void startSession();
void loadServers();
startRouter();
startChanges();
mount(App, { target: document.body });
