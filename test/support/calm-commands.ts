/** Makes the nodes calm that end-to-end tests start by `folkmoot start` and `up`. A flag overrides this, and `createCluster` does not read it. */
import { environmentName, type OptionName } from '../../src/base/options.ts';
import { CALM } from './calm.ts';

for (const [name, value] of Object.entries(CALM)) process.env[environmentName(name as OptionName)] = String(value);
