// Starts the servers and runs the scenarios.
import { runScenarios } from "../kit/scenarios.mjs";
import { alertmanager } from "../kit/servers.mjs";
import * as credentials from "./credentials.mjs";
import * as scripts from "./scripts.mjs";
import * as secrets from "./secrets.mjs";
import { authorizationServer, nginx, tinyproxy } from "./servers.mjs";

const scenarios = [
  credentials.passwordMayContainAColon,
  credentials.subscriptionsNeverShareAnIdentity,
  credentials.pathsStayBelowTheUrl,
  credentials.certificatesAndTokensPassTheProxy,
  credentials.oneTokenServesAllDeliveries,
  credentials.expiryRevocationAndRestartsLoseNoEvent,
  scripts.incidentBecomesAnAlertAndIsResolved,
  scripts.pushBecomesASlackMessage,
  scripts.transformedRequestsVerify,
  scripts.hostileScriptsStopNoOtherSubscription,
  // Last, so that it also finds what the others have left.
  secrets.noSecretIsStoredOrShown,
];

await tinyproxy();
const authorization = await authorizationServer();
const servers = {
  authorization,
  nginx: await nginx(authorization),
  alertmanager: await alertmanager(),
};
await runScenarios(scenarios, servers);
