// Ends the output with the line `N passed, N failed`.
import type { FullConfig, Reporter, Suite } from "@playwright/test/reporter";

export default class Summary implements Reporter {
  #suite: Suite | undefined;
  #errors = 0;

  onBegin(_config: FullConfig, suite: Suite) {
    this.#suite = suite;
  }

  /** An error outside a test, such as a file that does not load. */
  onError() {
    this.#errors += 1;
  }

  onExit() {
    const tests = this.#suite?.allTests() ?? [];
    const passed = tests.filter((test) => test.outcome() === "expected").length;
    console.log(`${passed} passed, ${Math.max(tests.length - passed, this.#errors)} failed`);
    return Promise.resolve();
  }
}
