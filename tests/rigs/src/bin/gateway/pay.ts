// Pays through the generated types until the input is closed. Each payment is made twice.

import createClient from "openapi-fetch";
import type { components, paths } from "./bank.js";

const headers = { Authorization: "Bearer typescript" };
const bank = createClient<paths>({ baseUrl: process.argv[2], headers });
let [isOpen, paid, failures] = [true, 0, 0];
process.stdin.on("end", () => (isOpen = false)).resume();

async function pay(key: string): Promise<components["schemas"]["Receipt"]> {
  for (;; failures++) {
    const answer = await bank
      .POST("/wallet/pay", { params: { header: { "Idempotency-Key": key } }, body: { cents: 5 } })
      .catch(() => undefined);
    if (answer?.data) return answer.data;
    const problem = answer?.error;
    // An error of the proxy has no `handled`.
    if (problem?.handled && (![503, 504].includes(problem.status) || problem.handled === "yes")) {
      throw new Error(JSON.stringify(problem));
    }
    await new Promise((done) => setTimeout(done, 20));
  }
}

while (isOpen) {
  const key = crypto.randomUUID();
  paid++;
  for (const receipt of [await pay(key), await pay(key)]) {
    if (receipt.number !== paid || receipt.total !== 5 * paid) {
      throw new Error(`the payment ${paid} has the receipt ${JSON.stringify(receipt)}`);
    }
  }
}
console.log(JSON.stringify([paid, failures]));
