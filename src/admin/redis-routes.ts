/** The paths about the settings of the Redis door. They work while a setting keeps Redis clients out. */
import { FolkmootError } from '../base/errors.ts';
import { recordOf, text } from '../base/shape.ts';
import { json, type Route } from './route.ts';

const isReset = recordOf({ name: text });

export const REDIS_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    access: 'owner',
    path: '/api/redis/settings',
    summary: 'The Redis settings that the cluster has stored, by name.',
    answer: (source) => json(200, source.redisSettings()),
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/redis/settings/reset',
    summary: '`{"name": "maxclients"}`: removes a stored setting, so that each node uses its option or the default.',
    answer: async (source, { body }) => {
      if (!isReset(body))
        throw new FolkmootError('BAD_REQUEST', 'the body names no setting', 'Send {"name": "maxclients"}.');
      await source.resetRedisSetting(body.name);
      return json(200, {});
    },
  },
];
