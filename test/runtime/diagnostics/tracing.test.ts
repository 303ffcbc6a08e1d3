/** An SDK whose copy of the API is too old for ours is reported, instead of silently getting no spans. */

import { isTraced } from "../../../runtime/diagnostics/tracing.js";
import { contains, t } from "../../tap.js";
import { takeWarning } from "../addons/jobs/warnings.js";

t.test("an SDK with an older API causes a warning", async (t) => {
  // This is how another copy of the API registers a tracer provider.
  const registration = { version: "1.0.4", trace: { getTracer: () => t.fail("no tracer may be requested") } };
  Reflect.set(globalThis, Symbol.for("opentelemetry.js.api.1"), registration);
  t.equal(isTraced(), false);
  t.match(await takeWarning("Ayes creates no spans"), contains("your SDK uses @opentelemetry/api 1.0.4"));
});
