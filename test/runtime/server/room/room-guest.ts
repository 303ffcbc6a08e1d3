/** A person in the room for tests without a browser: sends what the page sends, and hears what it hears. */

import { until } from "../../../../cli/terminal/polling.js";
import type { Line, News, Part, RoundScene, Scene } from "../../../../runtime/server/room/scene.js";

export type Said = { status: number; body: Record<string, unknown> };

export class Guest {
  readonly url: string;
  readonly name: string;
  readonly lines: Line[] = [];
  scene: Scene | undefined;
  readonly #key: string;
  #seat = "";
  #leaving = new AbortController();

  /** `url`: of a server, or a link of `ayes room --share`. */
  constructor(url: string, name: string) {
    this.url = url;
    this.#key = new URL(url).hash.slice(1);
    this.name = name;
  }

  /** Logs in and follows what happens. */
  static async enter(url: string, name: string, part: Part = "participant"): Promise<Guest> {
    const guest = new Guest(url, name);
    const { status, body } = await guest.post("people", { name, part });
    if (status !== 200) throw new Error(JSON.stringify(body));
    guest.#seat = String(body.seat);
    void guest.#follow().catch(() => undefined);
    await until(`${name} sees the room`, async () => guest.scene !== undefined);
    return guest;
  }

  async post(what: string, body: object): Promise<Said> {
    const answer = await fetch(new URL(`/v1/room/${what}`, this.url), {
      method: "POST",
      headers: { "content-type": "application/json", "x-ayes": "room", ...this.#identity },
      body: JSON.stringify(body),
    });
    return { status: answer.status, body: (await answer.json()) as Record<string, unknown> };
  }

  /** Closes the page. */
  close(): void {
    this.#leaving.abort();
  }

  /** Resolves with the vote when it is in this state. */
  async sees(state: RoundScene["state"], text?: string): Promise<RoundScene> {
    await until(`${this.name} sees ${state}`, async () => {
      const round = this.scene?.round;
      return round?.state === state && (text === undefined || round.text === text);
    });
    return this.scene?.round as RoundScene;
  }

  async hears(text: string): Promise<Line> {
    await until(`${this.name} hears ${text}`, async () => this.lines.some((line) => line.text === text));
    return this.lines.find((line) => line.text === text) as Line;
  }

  get #identity(): Record<string, string> {
    return { "x-room-seat": this.#seat, ...(this.#key !== "" && { "x-room-key": this.#key }) };
  }

  async #follow(): Promise<void> {
    const asked = { headers: this.#identity, signal: this.#leaving.signal };
    const answer = await fetch(new URL("/v1/room/events?since=0", this.url), asked);
    let text = "";
    for await (const piece of answer.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      text += piece;
      const events = text.split("\n\n");
      text = events.pop() ?? "";
      for (const event of events) if (event.startsWith("data: ")) this.#hear(JSON.parse(event.slice(6)) as News);
    }
  }

  #hear({ scene, lines }: News): void {
    this.scene = scene;
    this.lines.push(...lines);
  }
}
