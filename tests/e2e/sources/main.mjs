// Starts the servers and runs the scenarios.
import { runScenarios } from "../kit/scenarios.mjs";
import * as changes from "./changes.mjs";
import { startGitea } from "./gitea.mjs";
import * as providers from "./providers.mjs";
import * as secrets from "./secrets.mjs";
import { nginx, secondIngest } from "./servers.mjs";

const scenarios = [
  providers.giteaDeliversWithAGeneratedAndARotatedSecret,
  providers.alertmanagerRetriesUntilTheSourceHasASecret,
  changes.newSourcesAcceptAtOnce,
  changes.newSourcesAcceptAtOnceWithoutNotify,
  changes.streamsAndDeliveriesContinueDuringChanges,
  secrets.tamperingDisablesOnlyThatSource,
  secrets.subscribeAndInspectorCannotSelectSecrets,
  // Last, so that it also finds what the others have left.
  secrets.noSecretIsStoredOrShown,
];

const [second, gitea] = await Promise.all([secondIngest(), startGitea()]);
await runScenarios(scenarios, { second, gitea, nginx: await nginx(second) });
