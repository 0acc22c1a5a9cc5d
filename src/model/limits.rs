//! Every bound in one file, asserted against each other where they depend on each other.

/// Folders inside one another, in what is added and in what is read as a tree. Deeper ones are an
/// error; walks on both sides may recurse this far.
pub const TREE_DEPTH_MAX: usize = 256;
/// One kibibyte, for the sizes below.
const KIB: usize = 1024;
/// One mebibyte.
const MIB: usize = 1024 * KIB;

/// Largest Raft log entry; also what a proposal of one request may encode to.
pub const ENTRY_BYTES_MAX: usize = MIB - 64 * KIB;
/// Most commands in one entry.
pub const ENTRY_COMMANDS_MAX: usize = 4096;
/// Largest unary request between members.
pub const REQUEST_BYTES_MAX: usize = MIB;
/// Bytes of a write that passes through the leader: a directory that is about to be sharded, and a small file.
pub const PUSH_BYTES_MAX: usize = 384 * 1024;
/// Its blocks.
pub const PUSH_BLOCKS_MAX: usize = 256;
/// Such writes in one request to a holder.
pub const PUSHES_MAX: usize = 128;
/// Largest unary request that tells of a member's life or asks for it.
pub const PULSE_BYTES_MAX: usize = 256 * KIB;
/// Largest unary answer between members.
pub const RESPONSE_BYTES_MAX: usize = 16 * MIB;
/// Largest message of Raft between masters.
pub const FRAME_BYTES_MAX: usize = 8 * MIB;
/// Largest gossip message, envelope included.
pub const GOSSIP_BYTES_MAX: usize = 32 * KIB;
/// Key of a row in a key-value table.
pub const RECORD_KEY_BYTES_MAX: usize = 2 * KIB;
/// Its value.
pub const RECORD_VALUE_BYTES_MAX: usize = 16 * KIB;
/// One key-value table; below cluster version 14, all of them together.
pub const RECORDS_BYTES_MAX: usize = 8 * MIB;
/// The name of a member's host.
pub const HOST_LEN_BYTES_MAX: usize = 253;
/// Sites in a cluster; with all their versions they fit one response.
pub const SITES_MAX: usize = 500;
/// Versions that a site keeps.
pub const SITE_VERSIONS_MAX: u16 = 50;
/// The imported hashed rules of the denylist: two million.
pub const DENY_HASHES_BYTES_MAX: usize = 80 * MIB;
/// The parts of all denylist imports in progress.
pub const DENY_STAGED_BYTES_MAX: usize = 128 * MIB;
/// The text of the rules in one part of a denylist import.
pub const DENY_PART_BYTES_MAX: usize = 256 * KIB;
/// Denylist rules in one request.
pub const DENY_RULES_MAX: usize = 256;
/// Largest join request or answer.
pub const JOIN_BYTES_MAX: usize = 16 * KIB;
/// Largest join token in its binary form.
pub const TOKEN_BYTES_MAX: usize = 4 * KIB;
/// Largest state that a checkpoint or snapshot may hold.
pub const STATE_BYTES_MAX: usize = 1024 * MIB;
/// Largest answer to a feed request before it is cut and continued.
pub const FEED_BYTES_MAX: usize = 4 * MIB;
/// Bytes of deltas that a master keeps for followers that lag.
pub const FEED_RING_BYTES_MAX: usize = 64 * MIB;
/// Deltas that a master keeps for followers that lag.
pub const FEED_RING_DELTAS_MAX: usize = 65_536;

/// Most members, of all roles.
pub const MEMBERS_MAX: usize = 4096;
/// Most removed identities that a master knows by sight; the others are strangers to it.
pub const REMOVED_KNOWN_MAX: usize = 4096;
/// Most masters: more voters make every commit slower and nothing safer.
pub const MASTERS_MAX: usize = 7;
/// Most addresses of one member.
pub const ADDRS_MAX: usize = 16;
/// Longest address.
pub const ADDR_LEN_BYTES_MAX: usize = 280;
/// Longest name of a node or zone.
pub const NODE_NAME_LEN_BYTES_MAX: usize = 64;
/// Most labels of a node.
pub const LABELS_MAX: usize = 16;
/// Longest label.
pub const LABEL_LEN_BYTES_MAX: usize = 32;
/// Most join tokens that are neither used nor expired.
pub const TOKENS_MAX: usize = 1024;
/// Most nodes that one join token may admit.
pub const TOKEN_USES_MAX: u32 = MEMBERS_MAX as u32;
/// Longest a join token may live.
pub const TOKEN_LIFE_MS_MAX: u64 = 30 * 24 * 3600 * 1000;

/// Longest digest of a CID: the data of an inline one.
pub const CID_DIGEST_LEN_BYTES_MAX: usize = 128;

/// Longest name of a pin.
pub const PIN_NAME_LEN_BYTES_MAX: usize = 255;
/// Metadata entries of a pin.
pub const PIN_METADATA_MAX: usize = 32;
/// Longest metadata key or value.
pub const PIN_METADATA_LEN_BYTES_MAX: usize = 1024;
/// Most pins in one command.
pub const PIN_MANY_MAX: usize = 1024;
/// Most copies one pin may ask for.
pub const REPLICAS_MAX: u16 = 64;
/// Most claims that one owner may have on one root.
pub const CLAIMS_MAX: usize = 16_384;
/// Names and metadata of all roots with several claims.
pub const CLAIM_TEXTS_BYTES_MAX: usize = 128 * MIB;
/// Zones and members that a claim names for its copies.
pub const CONSTRAINT_LEN_MAX: usize = 64;
/// Claims, or their owners, that an answer names.
pub const CLAIMS_SHOWN_MAX: usize = 16;
/// Most holders recorded for one pin, surplus and lost ones included.
pub const ALLOCATIONS_MAX: usize = 128;
/// Longest reason of a failed replica that is replicated.
pub const REASON_LEN_BYTES_MAX: usize = 256;
/// Largest encoded pin.
pub const PIN_BYTES_MAX: usize = 128 * KIB;

/// Requests of one client that are remembered for deduplication; an item that a request was refused for
/// counts like a request.
pub const DEDUP_WINDOW: u64 = 4096;

/// Blocks asked for in one request.
pub const BLOCKS_PER_REQUEST_MAX: usize = 512;
/// Blocks that a member shows to have in one answer: reading and hashing them takes some ten milliseconds.
pub const PROOF_BLOCKS_MAX: usize = 16;
/// Block bytes in one answer; one larger block still travels alone.
pub const BLOCKS_ANSWER_BYTES_MAX: usize = 4 * MIB;
/// Largest block.
pub const BLOCK_BYTES_MAX: usize = 2 * MIB;

/// Outcomes of one node in one report.
pub const REPORTS_MAX: usize = 512;
/// Committed entries that a node may lag behind and still be called ready.
pub const READY_LAG_MAX: u64 = 1000;
/// Longest one actor may hold the thread of all actors before its node is called dead, in milliseconds.
pub const STALL_MS_MAX: u64 = 30_000;
/// Members that one look at who reaches whom takes in.
pub const REACH_MEMBERS_MAX: usize = 64;
/// Items in one page of a listing.
pub const PAGE_MAX: usize = 1000;

/// Most tasks that are submitted in one command.
pub const TASKS_AT_ONCE_MAX: usize = 1024;
/// Largest encoded specification of a task.
pub const TASK_SPEC_BYTES_MAX: usize = 32 * KIB;
/// Arguments that stand in the table; longer ones are stored as content.
pub const TASK_ARGS_BYTES_MAX: usize = 4 * KIB;
/// Largest list that is stored as content for a task: its arguments, or the inputs of its fan-out.
pub const TASK_LIST_BYTES_MAX: usize = 32 * MIB;
/// Most inputs that every item of a task gets.
pub const TASK_INPUTS_MAX: usize = 64;
/// Most items of a fan-out, and most results of other tasks that one job gets.
pub const TASK_ITEMS_MAX: u32 = 100_000;
/// Largest log of one job.
pub const TASK_LOG_BYTES_MAX: u64 = 16 * MIB as u64;
/// Bytes of a log in one answer.
pub const TASK_LOG_PART_BYTES_MAX: usize = 64 * KIB;
/// Largest WebAssembly module.
pub const TASK_MODULE_BYTES_MAX: usize = 64 * MIB;
/// Longest time that a specification may name, in milliseconds.
pub const TASK_TIME_MS_MAX: u64 = 3650 * 24 * 3600 * 1000;
/// What all tasks may weigh, in estimated bytes of memory. Ended ones make room for new ones.
pub const TASKS_BYTES_MAX: u64 = 256 * MIB as u64;
/// Ended tasks that are remembered.
pub const TASKS_ENDED_MAX: usize = 50_000;
/// How long an ended task is remembered, in milliseconds.
pub const TASK_RETENTION_MS: u64 = 7 * 24 * 3600 * 1000;
/// Unfinished tasks of one member's users that differ in their namespace or their needs.
pub const TASK_QUEUES_MAX: usize = 256;
/// Claims on one root beyond which tasks that come to the same result share one.
pub const TASK_CLAIMS_MAX: usize = 64;
/// Most leases of one worker.
pub const LEASES_MAX: usize = 256;
/// Most leases that a worker reports on: its own, and some that have just become void.
pub const LEASE_REPORTS_MAX: usize = 4 * LEASES_MAX;
/// Items in one batch of a fan-out.
pub const BATCH_ITEMS_MAX: usize = 160;
/// Leases of one worker that are not the first of their batch. They do not count towards [`LEASES_MAX`].
pub const BATCHED_LEASES_MAX: usize = 4 * BATCH_ITEMS_MAX;
/// Bytes of a fan-out's manifest. A file's CID may be longer than that of its root in the list.
pub const TASK_MANIFEST_BYTES_MAX: usize = 2 * TASK_LIST_BYTES_MAX;
/// Most programs that a worker's operator may allow.
pub const TASK_PROGRAMS_MAX: usize = 64;

/// Ended roots that the state remembers for one shard of the index. After more the shard is written anew.
pub const INDEX_ENDED_MAX: usize = 32_768;
/// Most entries below one root that get records.
pub const INDEX_ENTRIES_MAX: usize = 50_000;
/// Longest path of such an entry.
pub const INDEX_PATH_LEN_BYTES_MAX: usize = 4 * KIB;
/// The paths of one root's entries together.
pub const INDEX_PATHS_BYTES_MAX: usize = 4 * MIB;
/// Most roots that a holder is asked to describe at once.
pub const INDEX_QUESTIONS_MAX: usize = 2048;
/// What the records of one shard's entries may take when they are decoded, as all are when their roots change.
pub const INDEX_ENTRIES_BYTES_MAX: usize = 128 * MIB;
/// Most rows of a table that go from one member to another at once.
pub const TABLE_PAGE_ROWS_MAX: usize = 8192;
/// Their bytes.
pub const TABLE_PAGE_BYTES_MAX: usize = RESPONSE_BYTES_MAX / 2;
/// The texts of one query together.
pub const QUERY_BYTES_MAX: usize = 64 * KIB;

const _: () = {
    assert!(ENTRY_BYTES_MAX < REQUEST_BYTES_MAX);
    assert!(FEED_BYTES_MAX + ENTRY_BYTES_MAX < RESPONSE_BYTES_MAX);
    assert!(BLOCKS_ANSWER_BYTES_MAX + BLOCK_BYTES_MAX < RESPONSE_BYTES_MAX);
    assert!(GOSSIP_BYTES_MAX < REQUEST_BYTES_MAX);
    assert!(FEED_BYTES_MAX + RECORDS_BYTES_MAX < RESPONSE_BYTES_MAX);
    assert!(DENY_RULES_MAX * (RECORD_KEY_BYTES_MAX + 64) < ENTRY_BYTES_MAX);
    assert!(REPLICAS_MAX as usize <= ALLOCATIONS_MAX);
    const METADATA_BYTES_MAX: usize = (PIN_METADATA_MAX + 5) * 2 * (PIN_METADATA_LEN_BYTES_MAX + 9);
    const COPIES_BYTES_MAX: usize = ALLOCATIONS_MAX * (REASON_LEN_BYTES_MAX + 4 * 9);
    assert!(METADATA_BYTES_MAX + COPIES_BYTES_MAX + KIB < PIN_BYTES_MAX);
    assert!((PIN_MANY_MAX as u64) < DEDUP_WINDOW);
};
