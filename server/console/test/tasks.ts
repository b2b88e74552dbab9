// The tasks that each get a new cluster of three members with links. Register one with a line like
// `export { listsLeases } from "./leases";`. A task is an async function that takes the Browser.
export { advisesOnALostQuorum, downloadsASnapshot, managesMembers, offersASignInWithoutAQuorum, showsACatchUp, warnsOnACutOffMember } from "./cluster";
export { countsInstancesByName } from "./config_instances";
export { showsFindings, showsUsage } from "./doctor";
export { findsElectionsInALargeStore, limitsLeasesToPermissions, listsAndRevokesLeases, namesKeysThatBlockElections, tellsQueuesApart } from "./elections";
export { keepsDrafts, keepsDraftsForTheirUser } from "./drafts";
export { changesFlags, showsFlagsToReaders } from "./flags";
export { managesFolders, restoresDeletedKeys, searchesKeys } from "./keys";
export { limitsAUser } from "./limited_user";
export { rejectsOtherSites, replacesADeadWebSocket, staysCurrentBehindNginx, streamsAsAUserBehindNginx, worksOverHttp2 } from "./connections";
export { showsZnodes } from "./zookeeper";
