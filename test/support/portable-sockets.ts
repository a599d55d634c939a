import { preferSockets } from '../../src/base/link/links.ts';

preferSockets('portable');
