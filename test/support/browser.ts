/** Real Chromium on the console, with a record of all that must never happen in a page. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as pause } from 'node:timers/promises';
import { type Browser, type BrowserContext, chromium, type Locator, type Page } from 'playwright-core';
import { expect } from 'vitest';
import { CHROMIUM } from './probes.ts';
import { needs } from './programs.ts';

export const needsChromium = needs(CHROMIUM !== undefined, 'Chromium');
/** What a page would run if it took names for markup. */
export const MARKUP = '<img src=x onerror=alert(1)>';
export const SLOW = { timeout: 90_000 };

const AXE = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

/** Runs in the page, whenever that changes. A locator would compute the roles of all elements, and soon look only twice a second. */
const UNTIL_SHOWN = String.raw`(title, wanted) => new Promise((resolve) => {
  const titleOf = (card) => card.ariaLabel ?? document.getElementById(card.getAttribute('aria-labelledby'))?.textContent;
  const fits = (text) => typeof wanted === 'string' ? text.replace(/\s+/g, ' ').includes(wanted) : wanted.test(text);
  const look = () => {
    const cards = [...document.querySelectorAll('section')].filter((card) => titleOf(card)?.includes(title));
    if (!cards.some((card) => fits(card.textContent) && card.checkVisibility())) return;
    observer.disconnect();
    resolve();
  };
  const observer = new MutationObserver(look);
  observer.observe(document, { subtree: true, childList: true, characterData: true });
  look();
})`;

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: CHROMIUM ?? '', args: ['--disable-gpu', '--disable-quic'] });
}

/** Without a graphics card, animations cost much of a core. A new window costs seconds, so an empty tab keeps this one open. */
async function openWindow(browser: Browser): Promise<BrowserContext> {
  const viewport = { width: 1_280, height: 900 };
  const context = await browser.newContext({ viewport, ignoreHTTPSErrors: true, reducedMotion: 'reduce' });
  await context.newPage();
  return context;
}

/** For what has no deadline of its own: scripts in a page, and the end of the browser. */
export function inTime<Result>(what: string, work: Promise<Result>): Promise<Result> {
  const late = pause(SLOW.timeout, null, { ref: false }).then(() =>
    Promise.reject(new Error(`${what} takes too long`)),
  );
  return Promise.race([work, late]);
}

type Fields = Readonly<Record<string, string | { readonly choice: string }>>;

export class ConsolePage {
  readonly page: Page;
  /** Errors of scripts, violations of the content security policy, dialogs, and requests to other origins. */
  readonly problems: string[] = [];

  private constructor(page: Page, origin: string) {
    this.page = page;
    page.setDefaultTimeout(SLOW.timeout);
    page.on('pageerror', (error) => this.problems.push(String(error.stack)));
    page.on('dialog', (dialog) => {
      this.problems.push(`a dialog: ${dialog.message()}`);
      // Left open, it would stop the page.
      void dialog.dismiss();
    });
    page.on('request', (request) => {
      if (new URL(request.url()).origin !== origin || request.url().endsWith('/x')) this.problems.push(request.url());
    });
    page.on('console', (message) => {
      // Refusals and broken connections are what some tests are about.
      if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
        this.problems.push(message.text());
    });
  }

  /** `prepare` runs before anything is loaded. */
  static async open(browser: Browser, url: string, prepare?: (page: Page) => Promise<unknown>): Promise<ConsolePage> {
    const page = await (browser.contexts()[0] ?? (await openWindow(browser))).newPage();
    const opened = new ConsolePage(page, new URL(url).origin);
    await prepare?.(page);
    await page.goto(url);
    return opened;
  }

  async logIn(user: string, password: string): Promise<void> {
    await this.page.getByLabel('User', { exact: true }).fill(user);
    await this.page.getByLabel('Password', { exact: true }).fill(password);
    await this.page.keyboard.press('Enter');
  }

  async goTo(name: string): Promise<void> {
    const navigation = this.page.getByRole('navigation');
    await navigation.waitFor();
    // On a phone, the links are behind a button.
    const opener = navigation.getByRole('button');
    if (await opener.isVisible()) await opener.click();
    await navigation.getByRole('link', { name }).click();
    // Until then, a part that the page before has too would be found there.
    await navigation.locator('[aria-current=page]', { hasText: name }).waitFor({ state: 'attached' });
  }

  async setLook(colorScheme: 'light' | 'dark', width: number): Promise<void> {
    await this.page.emulateMedia({ colorScheme });
    await this.page.setViewportSize({ width, height: 900 });
    await this.page.locator(`html[data-theme=${colorScheme}]`).waitFor();
  }

  button(name: string): Locator {
    return this.page.getByRole('button', { name, exact: true });
  }

  card(name: string): Locator {
    return this.page.getByRole('region', { name });
  }

  /** Waits until the card of that title says so. */
  async shows(card: string, text: string | RegExp): Promise<void> {
    const wanted = typeof text === 'string' ? JSON.stringify(text) : text;
    await inTime(
      `waiting for ${wanted} in ${card}`,
      this.page.evaluate(`(${UNTIL_SHOWN})(${JSON.stringify(card)}, ${wanted})`),
    );
  }

  /** The number of that label in a list of figures. */
  async figure(label: string): Promise<number> {
    return Number((await this.page.locator(`dt:text-is("${label}") + dd`).textContent())?.replaceAll(',', ''));
  }

  /** Opens an action, fills in its fields by their labels, and runs it; resolves with the command that it has shown. */
  async submit(opener: string, fields: Fields = {}): Promise<string> {
    await this.button(opener).click();
    const dialog = this.page.getByRole('dialog');
    for (const [label, value] of Object.entries(fields)) {
      const field = dialog.getByLabel(label);
      await (typeof value === 'string' ? field.fill(value) : field.selectOption(value.choice));
    }
    const command = await dialog.locator('pre').textContent();
    await dialog.locator('button[type=submit]').click();
    return command ?? '';
  }

  /** As `submit`, for an action that succeeds; its dialog is closed then. */
  async act(opener: string, fields: Fields = {}): Promise<string> {
    const command = await this.submit(opener, fields);
    const dialog = this.page.getByRole('dialog');
    await dialog.locator('.notice').waitFor();
    expect(await dialog.getByRole('alert').allInnerTexts()).toEqual([]);
    await this.page.keyboard.press('Escape');
    await dialog.waitFor({ state: 'detached' });
    return command;
  }

  /** Runs a command on the page of data, and resolves with all that its card says then. */
  async run(command: string): Promise<string> {
    const card = this.card('Command');
    await card.getByRole('textbox').fill(command);
    const answered = this.page.waitForResponse(
      (response) => response.request().postData()?.includes('"write"') === true,
    );
    // A click waits until the command before has ended; Enter would be ignored until then.
    await Promise.all([card.getByRole('button', { name: 'Run', exact: true }).click(), answered]);
    await card.locator('[role=alert], [role=status]:not(:empty)').waitFor();
    return (await card.textContent()) ?? '';
  }

  /** Presses the button of that card which saves a CSV file. */
  async saveCsv(card: string): Promise<{ name: string; text: string }> {
    const button = this.card(card).getByRole('button', { name: 'as CSV' });
    const [download] = await Promise.all([this.page.waitForEvent('download'), button.click()]);
    return { name: download.suggestedFilename(), text: readFileSync(await download.path(), 'utf8') };
  }

  expectAccessible(): Promise<void> {
    return inTime('axe', this.#checkAccessibility());
  }

  async #checkAccessibility(): Promise<void> {
    if (!(await this.page.evaluate('"axe" in window'))) await this.page.evaluate(AXE);
    const violations = await this.page.evaluate(`axe.run({ resultTypes: ['violations'] }).then(({ violations }) =>
      violations.flatMap(({ id, nodes }) => nodes.map(({ html, failureSummary }) => [id, html, failureSummary].join(' '))))`);
    expect(violations).toEqual([]);
    expect(await this.page.evaluate('document.documentElement.scrollWidth - innerWidth')).toBeLessThanOrEqual(0);
  }
}
