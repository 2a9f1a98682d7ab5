/**
 * @quorate/testkit: clusters of processes, contract suites and ways to wait. Tests import servers/ by module, since it
 * loads the server.
 */

export { corruptedCopy, corruptField, isUserCodeError, USER_CODE_ERROR } from './common/any-value.js';
export { compileErrorsOf } from './common/compiled.js';
export { installerEnvironment } from './common/installer.js';
export { rounds, shareOf } from './common/rounds.js';
export { type IssuedFiles, TestCa } from './common/test-ca.js';
export { userWorld } from './common/user-world.js';
export { WORKSPACES } from './common/workspaces.js';
export { type ContractClock, clockContract } from './contracts/clock.js';
export { type ContractDisk, diskContract } from './contracts/disk.js';
export { type ContractCluster, type ContractMember, networkContract, type ReceivedFrame } from './contracts/network.js';
export { randomContract } from './contracts/random.js';
export * from './processes/index.js';
