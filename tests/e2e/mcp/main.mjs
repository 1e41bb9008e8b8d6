// Runs the scenarios.
import { runScenarios } from "../kit/scenarios.mjs";
import * as payloads from "./payloads.mjs";
import * as polling from "./polling.mjs";
import * as lifecycle from "./lifecycle.mjs";
import * as tools from "./tools.mjs";

await runScenarios([
  tools.everyClientCallsEveryTool,
  tools.agentDebugsAHandler,
  tools.explanationNamesFailingExcludingAndPausedSubscriptions,
  tools.replayReachesOnlySubscriptionsThatTheEventIsMeantFor,
  polling.noEventIsMissedWhileTheServerIsKilled,
  polling.retentionIsReportedAsAGap,
  payloads.resultsHaveNoCredentials,
  payloads.replayResultsMaskPartsOfHeadersAndMarkErrors,
  payloads.bodiesAreBoundedAndExact,
  lifecycle.serverStartsBeforeTheRelayAndEndsWithItsInput,
]);
