/**
 * Where requests go and how they are signed, and what a server's refusal can change about that. As in AWS's clients, a redirect
 * names only a region: its address is never used, so keys go to no other server than the user's, or AWS's own for that region.
 */
import { isRedirect, isSkewed, type Refusal } from './s3-answers.ts';
import { type HttpAnswer, textOf } from './s3-http.ts';

const AWS_REGION = '[a-z]{2}(?:-[a-z]+)+-\\d+';
const AWS_HOST = new RegExp(
  `^(.+\\.)?(s3(?:-fips)?(?:\\.dualstack)?)(?:[.-](${AWS_REGION}))?\\.(amazonaws\\.com(?:\\.cn)?)$`,
);
/** Servers allow 5 to 15 minutes. Some call the signature wrong when it is the time. */
const SKEW_MS = 240_000;

export interface Route {
  /** Without a slash at its end. It may have a path. */
  readonly endpoint: string;
  readonly region: string;
  /** How far the server's clock is ahead of this machine's. */
  readonly skew_ms: number;
}

/** The route on which a request that was refused may work; null if the answer names none. */
export function correctedRoute(
  route: Route,
  answer: HttpAnswer,
  { status, code }: Refusal,
  now_ms: number,
): Route | null {
  const xml = answer.body.toString('utf8');
  if (isRedirect(status) || /^(AuthorizationHeaderMalformed|IllegalLocationConstraintException)$/.test(code)) {
    const { location = '', 'x-amz-bucket-region': named } = answer.headers;
    const pointed = URL.canParse(location) ? AWS_HOST.exec(new URL(location).hostname)?.[3] : undefined;
    const region = String(named ?? textOf(xml, 'Region') ?? pointed ?? '');
    if (!/^[\w-]{1,64}$/.test(region)) return null;
    const endpoint = endpointIn(route.endpoint, region);
    return region === route.region && endpoint === route.endpoint ? null : { ...route, region, endpoint };
  }
  const skew_ms = Date.parse(textOf(xml, 'ServerTime') ?? answer.headers.date ?? '') - now_ms;
  const change_ms = Math.abs(skew_ms - route.skew_ms);
  const isWrong = isSkewed(code) ? change_ms > 0 : /Signature|AuthFailure/.test(code) && change_ms > SKEW_MS;
  return isWrong ? { ...route, skew_ms } : null;
}

function endpointIn(endpoint: string, region: string): string {
  const url = new URL(endpoint);
  const [, bucket, service, , domain] = AWS_HOST.exec(url.hostname) ?? [];
  if (service === undefined || bucket !== undefined || !new RegExp(`^${AWS_REGION}$`).test(region)) return endpoint;
  url.hostname = `${service}.${region}.${domain}`;
  return endpointOf(url.href);
}

/** The same for all ways to write one endpoint. */
export function endpointOf(text: string): string {
  const { origin, pathname } = new URL(text);
  return origin + pathname.replace(/\/+$/, '');
}
