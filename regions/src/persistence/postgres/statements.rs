//! The SQL statements. Most begin with the same parameters: `$1` the shard, `$2` its owner, `$3`
//! the epoch, `$4` to `$5` the range of the ids of the shard's records, and `$6` the last write
//! counter (the column `turn`) that the database has confirmed to this holder. A statement's
//! *guard* compares the owner, the epoch and the counter with the shard's row.
//!
//! No statement changes a table twice, which CockroachDB refuses. Each is correct at every level of
//! isolation, because a write is sent only after the write counter that it expects is committed.

/// The condition that `s` is the row of this owner's shard, and that the records were not removed.
macro_rules! is_own {
    () => {
        " s.shard = $1 AND s.owner = $2 AND (s.records = 0 OR (
            SELECT id FROM quorate_records WHERE id >= $4 AND id < $5 ORDER BY id DESC LIMIT 1
          ) IS NOT NULL) "
    };
}

/// A further column for the result of each statement that writes. It makes the commit wait for the
/// disk although the server has `synchronous_commit = off`, and leaves any other value alone. The
/// setting ends with the transaction, so it also holds behind a pooler.
macro_rules! durably {
    () => {
        " CASE current_setting('synchronous_commit')
            WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END "
    };
}

/// Guards a query. The result has no row if the guard fails, and one row of nulls if the query
/// finds nothing. A standby that lacks a confirmed write fails the guard. A reader that is not the
/// holder passes no epoch, and 0 as the write counter.
macro_rules! read {
    ($query:expr $(, $order:expr)?) => {
        concat!(
            "SELECT r.*, s.turn FROM quorate_shards s LEFT JOIN (", $query, ") r ON true WHERE",
            is_own!(), "AND s.epoch = coalesce($3, s.epoch) AND s.turn >= $6 " $(, $order)?
        )
    };
}

/// Guards a query, and returns its first `$7` rows in this order.
///
/// The planner underestimates a range of ids, and would then sort the whole shard for each page.
/// Writing a parameter as `(SELECT $7)` hides its value, so the planner follows the index. The
/// outer limit keeps the estimated cost below the threshold of JIT compilation.
macro_rules! page {
    ($query:literal, $order:literal) => {
        read!(
            concat!(
                "SELECT * FROM (",
                $query,
                " ORDER BY ",
                $order,
                " LIMIT (SELECT $7)) p LIMIT $7"
            ),
            concat!("ORDER BY ", $order)
        )
    };
}

/// Returns the first `$7` records with ids from `$8` to `$9`, until they have `$10` bytes. The
/// subqueries hide values from the planner, as in `page!`.
macro_rules! range {
    ($order:literal) => {
        read!(
            concat!(
                "SELECT * FROM (SELECT *, sum(bytes) OVER (ORDER BY ",
                $order,
                ") - bytes AS earlier FROM (
                   SELECT id, bytes, archive, archive_shape, state_shape, arguments,
                     arguments_shape, saved_at, remind_at, expires_at
                   FROM quorate_records WHERE id >= (SELECT $8) AND id < (SELECT $9) ORDER BY ",
                $order,
                " LIMIT (SELECT $7)) p LIMIT $7) q WHERE earlier < $10"
            ),
            concat!("ORDER BY ", $order)
        )
    };
}

/// Saves the records of several shards, each guarded by its write counter. `$1` to `$10` have a
/// value for each shard, and the other parameters one for each record. Only the shards that the
/// query `$free` returns are written. The result has the new write counter of each written shard.
macro_rules! save {
    ($free:literal) => {
        concat!(
            "WITH writes AS (
               SELECT * FROM unnest($1::text[], $2::bigint[], $3::bigint[], $4::bytea[],
                 $5::bytea[], $6::bigint[], $7::text[], $8::bigint[], $9::bigint[], $10::bigint[]
               ) AS w (shard, owner, epoch, first_id, end_id, turn, name, records, bytes, reminded)
             ), free AS (",
            $free,
            "), replaced AS (
               SELECT shard, count(*) AS records, sum(bytes)::bigint AS bytes,
                 count(remind_at) AS reminded
               FROM quorate_records WHERE id = ANY($12::bytea[]) GROUP BY shard
             ), held AS (
               UPDATE quorate_shards s SET turn = s.turn + 1,
                 records = s.records - coalesce(r.records, 0) + w.records,
                 bytes = s.bytes - coalesce(r.bytes, 0) + w.bytes,
                 reminded = s.reminded - coalesce(r.reminded, 0) + w.reminded
               FROM writes w LEFT JOIN replaced r USING (shard)
               WHERE s.shard = w.shard AND w.shard IN (SELECT shard FROM free)
                 AND s.owner = w.owner AND s.epoch = w.epoch AND s.turn = w.turn
                 AND (s.records = 0 OR (
                   SELECT id FROM quorate_records WHERE id >= w.first_id AND id < w.end_id
                   ORDER BY id DESC LIMIT 1
                 ) IS NOT NULL)
               RETURNING s.shard, s.turn, w.name
             ), changed AS (
               INSERT INTO quorate_records (shard, name, id, key, view, bytes, archive,
                 archive_shape, state_shape, arguments, arguments_shape, saved_at, remind_at,
                 expires_at)
               SELECT shard, name, id, key, view::jsonb, bytes, archive, archive_shape,
                 state_shape, arguments, arguments_shape, saved_at, remind_at, expires_at
               FROM held JOIN unnest($11::text[], $12::bytea[], $13::text[], $14::text[],
                 $15::bigint[], $16::bytea[], $17::bigint[], $18::bigint[], $19::bytea[],
                 $20::bigint[], $21::bigint[], $22::bigint[], $23::bigint[]
               ) AS r (shard, id, key, view, bytes, archive, archive_shape, state_shape,
                 arguments, arguments_shape, saved_at, remind_at, expires_at) USING (shard)
               ON CONFLICT (id) DO UPDATE SET key = excluded.key, view = excluded.view,
                 bytes = excluded.bytes, archive = excluded.archive,
                 archive_shape = excluded.archive_shape, state_shape = excluded.state_shape,
                 arguments = excluded.arguments, arguments_shape = excluded.arguments_shape,
                 saved_at = excluded.saved_at, remind_at = excluded.remind_at,
                 expires_at = excluded.expires_at
               RETURNING 1
             ) SELECT shard, turn,",
            durably!(),
            "FROM held"
        )
    };
}

/// Makes a query of `s` run on the primary: a standby refuses a lock, and poolers know that. This
/// kind of lock blocks no update.
pub(super) const ON_PRIMARY: &str = " FOR KEY SHARE OF s";

/// Returns the shard's row, and whether it is this owner's and still has its records.
pub(super) const STANDING: &str = concat!(
    "SELECT owner, epoch, turn, coalesce(",
    is_own!(),
    ", false), is_opened FROM quorate_shards s WHERE shard = $1"
);

pub(super) const COUNTERS: &str =
    "SELECT shard, owner, turn FROM quorate_shards s WHERE shard = ANY($1::text[])";

pub(super) const ANY_RECORD: &str =
    "SELECT 1 FROM quorate_records s WHERE id >= $1 AND id < $2 ORDER BY id LIMIT 1";

/// Finds a shard that has records but no owner, among the shards whose names begin with `$1`.
pub(super) const ANY_RELEASED: &str = "
    SELECT 1 FROM quorate_shards s
    WHERE left(shard, length($1)) = $1 AND owner IS NULL AND records > 0 LIMIT 1";

/// Adds a shard. Replaces a claim on a shard that was never opened, because the earlier holder may
/// have failed before it saved that claim in the shard's marker.
pub(super) const CLAIM: &str = concat!(
    "INSERT INTO quorate_shards AS s (shard, owner, epoch) VALUES ($1, $2, $3)
     ON CONFLICT (shard) DO UPDATE SET owner = excluded.owner, epoch = excluded.epoch
     WHERE NOT s.is_opened AND s.epoch <= excluded.epoch
     RETURNING",
    durably!()
);

/// Gives up the claim on a shard that has moved away, so that any later claim can replace it. The
/// owner changes, so that a late `OPEN` fails. The epoch becomes negative, which marks the row as
/// released. So a node whose URL wrongly leads to this database does not take over the empty row.
pub(super) const RELEASE: &str = concat!(
    "UPDATE quorate_shards SET owner = ~owner, is_opened = false, epoch = -1
     WHERE shard = $1 AND owner = $2 AND epoch <= $3 AND records = 0
     RETURNING",
    durably!()
);

/// Returns the id of the database, if it has one. The id is stored in the column `turn` of a row
/// named `database`. No real shard has that name.
pub(super) const DATABASE_ID: &str = "SELECT turn FROM quorate_shards WHERE shard = 'database'";

/// Returns the id of the database, which becomes `$1` if it has none.
pub(super) const NEW_DATABASE_ID: &str = concat!(
    "INSERT INTO quorate_shards AS s (shard, turn) VALUES ('database', $1)
     ON CONFLICT (shard) DO UPDATE SET turn = s.turn RETURNING turn,",
    durably!()
);

/// Adds rows with the names `$1`. They are no shards, and have no meaning beside their names.
pub(super) const ADD_NOTES: &str = concat!(
    "INSERT INTO quorate_shards (shard) SELECT unnest($1::text[]) ON CONFLICT (shard) DO NOTHING
     RETURNING",
    durably!()
);

pub(super) const DELETE_NOTE: &str = "DELETE FROM quorate_shards WHERE shard = $1";

/// Returns the names of the rows that begin with `$1`.
pub(super) const NOTES: &str =
    "SELECT shard FROM quorate_shards s WHERE left(shard, length($1)) = $1";

/// Takes over a shard whose owner an operator or `FOLLOW` has left `NULL`, and recounts its
/// records. The write counter passes the commits that were lost, so that no value is used twice.
pub(super) const ADOPT: &str = concat!(
    "UPDATE quorate_shards SET owner = $2, epoch = $3, is_opened = false,
       turn = greatest(turn, $6) + 1,
       records = r.records, bytes = r.bytes, reminded = r.reminded
     FROM (
       SELECT count(*) AS records, coalesce(sum(bytes), 0)::bigint AS bytes,
         count(remind_at) AS reminded
       FROM quorate_records WHERE id >= $4 AND id < $5
     ) r
     WHERE shard = $1 AND owner IS NULL
     RETURNING",
    durably!()
);

/// Prepares a shard of entries for `ADOPT`: adds its row, or clears an owner other than `$2`. Does
/// nothing unless this holder owns `$7`, the shard of the entries' actors.
pub(super) const FOLLOW: &str = concat!(
    "INSERT INTO quorate_shards AS s (shard)
     SELECT $1 FROM quorate_shards WHERE shard = $7 AND owner = $2 AND epoch <= $3
     ON CONFLICT (shard) DO UPDATE SET owner = CASE WHEN s.owner = $2 THEN s.owner END
     RETURNING",
    durably!()
);

/// Opens a shard. Waits for a write that has locked the shard's row, and makes every other write
/// that is still under way fail.
///
/// The write counter jumps to the server's time in microseconds. After a fail-over, it therefore
/// exceeds the values that only the old primary had committed, and that one of the old standbys may
/// still show.
pub(super) const OPEN: &str = concat!(
    "UPDATE quorate_shards s SET epoch = $3, is_opened = true,
       turn = greatest(turn + 1, (extract(epoch FROM now()) * 1000000)::bigint) WHERE",
    is_own!(),
    "AND s.epoch <= $3 AND s.turn >= $6 RETURNING turn,",
    durably!()
);

/// Leaves a shard that has lost writes to `ADOPT`, and adds its row if that is lost too. Does
/// nothing to a row that another cluster or a later holder has opened.
pub(super) const ACCEPT_LOSS: &str = concat!(
    "INSERT INTO quorate_shards AS s (shard) VALUES ($1)
     ON CONFLICT (shard) DO UPDATE SET owner = NULL, epoch = 0
     WHERE s.epoch < 0 OR (s.owner = $2 AND s.epoch <= $3)
     RETURNING",
    durably!()
);

/// Saves several shards at once. Skips a shard whose row is locked, and fails after 100 ms at a
/// locked record, because waiting for either would delay the other shards. The `lock_timeout` ends
/// with the transaction.
pub(super) const SAVE_TOGETHER: &str = save!(
    "SELECT shard FROM quorate_shards WHERE shard = ANY($1::text[])
       AND (SELECT set_config('lock_timeout', '100ms', true)) IS NOT NULL
     FOR NO KEY UPDATE SKIP LOCKED"
);

pub(super) const SAVE_ALONE: &str = save!("SELECT shard FROM writes");

/// Deletes the records with the ids `$7`. Returns the new write counter, or no row if the guard
/// fails.
pub(super) const DELETE: &str = concat!(
    "WITH replaced AS (
       SELECT count(*) AS records, coalesce(sum(bytes), 0)::bigint AS bytes,
         count(remind_at) AS reminded
       FROM quorate_records WHERE id = ANY($7::bytea[])
     ), held AS (
       UPDATE quorate_shards s SET turn = s.turn + 1, records = s.records - r.records,
         bytes = s.bytes - r.bytes, reminded = s.reminded - r.reminded
       FROM replaced r WHERE",
    is_own!(),
    "AND s.epoch = $3 AND s.turn = $6
       RETURNING s.turn
     ), changed AS (
       DELETE FROM quorate_records WHERE id = ANY($7::bytea[]) AND EXISTS (SELECT 1 FROM held)
       RETURNING 1
     ) SELECT turn,",
    durably!(),
    "FROM held"
);

pub(super) const LOAD: &str = read!(
    "SELECT archive, archive_shape, state_shape, arguments, arguments_shape, saved_at, remind_at,
       expires_at
     FROM quorate_records WHERE id = $7"
);

pub(super) const LOAD_MANY: &str = read!(
    "SELECT id, archive, archive_shape, state_shape, arguments, arguments_shape, saved_at,
       remind_at, expires_at
     FROM quorate_records WHERE id = ANY($7::bytea[])"
);

pub(super) const RANGE: &str = range!("id");
pub(super) const REVERSED_RANGE: &str = range!("id DESC");

pub(super) const KEYS: &str = page!(
    "SELECT id FROM quorate_records WHERE id >= (SELECT $8) AND id < (SELECT $5)",
    "id"
);

pub(super) const REMINDERS: &str = page!(
    "SELECT id, remind_at AS due FROM quorate_records
     WHERE shard = $1 AND remind_at IS NOT NULL AND (remind_at, id) > ($8, $9)",
    "due, id"
);

pub(super) const EXPIRIES: &str = page!(
    "SELECT id, expires_at AS due FROM quorate_records
     WHERE shard = $1 AND expires_at IS NOT NULL AND remind_at IS NULL
       AND (expires_at, id) > ($8, $9)",
    "due, id"
);

pub(super) const CHILDREN: &str = page!(
    "SELECT id, 0::bigint AS due FROM quorate_records
     WHERE shard = $1 AND arguments_shape IS NOT NULL AND $8 = 0
       AND id > (SELECT $9) AND id < (SELECT $5)",
    "id"
);

/// Finds the lowest shape of states from `$7` on, and of arguments from `$8` on. This is one step
/// of a skip scan, whose cost grows with the number of shapes and not with the number of keys.
pub(super) const NEXT_SHAPES: &str = read!(
    "SELECT (SELECT state_shape FROM quorate_records
         WHERE shard = $1 AND state_shape IS NOT NULL AND state_shape >= $7 ORDER BY 1 LIMIT 1),
       (SELECT arguments_shape FROM quorate_records
         WHERE shard = $1 AND arguments_shape IS NOT NULL AND arguments_shape >= $8
         ORDER BY 1 LIMIT 1)"
);

/// Returns the totals. Counts up to `$4` reminders that are due by `$2`, and those due by `$3`.
pub(super) const USAGE: &str = "
    WITH due AS (
      SELECT remind_at FROM quorate_records
      WHERE shard = $1 AND remind_at IS NOT NULL AND remind_at <= $2 ORDER BY remind_at LIMIT $4
    )
    SELECT records, bytes, reminded, (SELECT count(*) FROM due) AS due,
      (SELECT count(*) FROM due WHERE remind_at <= $3) AS late
    FROM quorate_shards WHERE shard = $1";
