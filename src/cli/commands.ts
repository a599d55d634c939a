/** All commands, in the order of the help. */

import { backupCommand } from './backup.ts';
import { certCommand } from './cert.ts';
import { cloneCommand } from './clone.ts';
import type { Command } from './command.ts';
import { compactCommand } from './compact.ts';
import { demoCommand } from './demo.ts';
import { doctorCommand } from './doctor.ts';
import { drainCommand } from './drain.ts';
import { exportCommand } from './export.ts';
import { haproxyCommand } from './haproxy.ts';
import { importCommand } from './import.ts';
import { initCommand } from './init.ts';
import { pgCommand } from './pg.ts';
import { preferZoneCommand } from './prefer-zone.ts';
import { recoverCommand } from './recover.ts';
import { redisCommand } from './redis.ts';
import { removeCommand } from './remove.ts';
import { replicationFactorCommand } from './replication-factor.ts';
import { restoreCommand } from './restore.ts';
import { standbyCommand } from './standby.ts';
import { startCommand } from './start.ts';
import { statusCommand } from './status.ts';
import { tabletsCommand } from './tablets.ts';
import { upCommand } from './up.ts';
import { upgradeCommand } from './upgrade.ts';
import { userCommand } from './user.ts';
import { verifyCommand } from './verify.ts';

export const COMMANDS: readonly Command[] = [
  demoCommand,
  verifyCommand,
  upCommand,
  startCommand,
  initCommand,
  statusCommand,
  doctorCommand,
  tabletsCommand,
  drainCommand,
  compactCommand,
  removeCommand,
  replicationFactorCommand,
  preferZoneCommand,
  upgradeCommand,
  cloneCommand,
  recoverCommand,
  pgCommand,
  redisCommand,
  userCommand,
  certCommand,
  haproxyCommand,
  backupCommand,
  restoreCommand,
  standbyCommand,
  importCommand,
  exportCommand,
];
