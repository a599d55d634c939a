/**
 * Where requests go, and what a server's refusal can change about that. A redirect names only a region: its address is never used,
 * so keys go to no other server than the user's, or AWS's own for that region. AWS's client cannot do this, since it keeps to an
 * endpoint that was named.
 */
import { isRedirect, type Refusal } from './s3-answers.ts';

const AWS_REGION = '[a-z]{2}(?:-[a-z]+)+-\\d+';
const AWS_HOST = new RegExp(
  `^(.+\\.)?(s3(?:-fips)?(?:\\.dualstack)?)(?:[.-](${AWS_REGION}))?\\.(amazonaws\\.com(?:\\.cn)?)$`,
);

export interface Route {
  /** Without a slash at its end. It may have a path. */
  readonly endpoint: string;
  readonly region: string;
}

/** The route on which a request that was refused may work; null if the answer names none. */
export function correctedRoute(route: Route, refusal: Refusal): Route | null {
  const { status, code, elsewhere } = refusal;
  if (!isRedirect(status) && !/^(AuthorizationHeaderMalformed|IllegalLocationConstraintException)$/.test(code))
    return null;
  const region = refusal.region ?? AWS_HOST.exec(elsewhere?.hostname ?? '')?.[3] ?? '';
  if (!/^[\w-]{1,64}$/.test(region)) return null;
  const endpoint = endpointIn(route.endpoint, region);
  return region === route.region && endpoint === route.endpoint ? null : { region, endpoint };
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
