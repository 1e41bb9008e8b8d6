import { lines, read } from "./relay.mjs";
import { step } from "./step.mjs";

/** Calls the scenarios with `servers` in order, or those whose names contain an argument. Then ends the process. */
export async function runScenarios(scenarios, servers) {
  const wanted = process.argv.slice(4);
  let failed = false;
  for (const scenario of scenarios.filter(
    ({ name }) => wanted.length === 0 || wanted.some((part) => name.includes(part)),
  )) {
    try {
      await step(scenario, servers);
    } catch (error) {
      failed = true;
      console.error(
        `FAILED  ${scenario.name}`,
        error.stack,
        `\n${lines(read("log")).slice(-10).join("\n")}`,
      );
    }
  }
  process.exit(failed ? 1 : 0);
}
