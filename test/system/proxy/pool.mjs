// A client of deploy_test.py, with the pool of Node's fetch.

import { argv, stdout } from "node:process";
import { setTimeout } from "node:timers/promises";

async function keepCalling(urls) {
  for (let turn = 0; ; turn++) {
    try {
      const answer = await fetch(urls[turn % urls.length], { method: "POST", headers: { "Content-Type": "application/json" } });
      await answer.text();
      stdout.write(`${answer.status}\n`);
    } catch (error) {
      if (error.cause?.code !== "ECONNREFUSED") stdout.write(`${error.cause ?? error}\n`);
    }
    await setTimeout(10);
  }
}

await Promise.all(Array.from({ length: 4 }, () => keepCalling(argv.slice(2))));
