//! The statements. Most begin with the same parameters: `$1` the shard, `$2` its owner, `$3` the
//! epoch, and `$4` to `$5` the range of the ids of the shard's records.
//!
//! No statement changes a table twice, which CockroachDB refuses. Each is correct at every level of
//! isolation: a write is sent only after the commit of the turn that it expects.

/// The condition that `s` is the row of this owner's shard, and that the records were not removed.
macro_rules! is_own {
    () => {
        " s.shard = $1 AND s.owner = $2 AND (s.records = 0 OR (
            SELECT id FROM quorate_records WHERE id >= $4 AND id < $5 ORDER BY id DESC LIMIT 1
          ) IS NOT NULL) "
    };
}

/// Guards a query. The result has no row if the guard fails, and one of nulls if nothing is found.
/// A reader that is not the holder has no epoch.
macro_rules! read {
    ($query:literal $(, $order:literal)?) => {
        concat!(
            "SELECT r.* FROM quorate_shards s LEFT JOIN (", $query, ") r ON true WHERE",
            is_own!(), "AND s.epoch = coalesce($3, s.epoch) " $(, $order)?
        )
    };
}

/// Guards a change of the records with the ids `$7` by the turn `$6`. `$8` to `$10` are the totals
/// of the new records. The result is the next turn, or no row.
macro_rules! change {
    ($change:literal) => {
        concat!(
            "WITH replaced AS (
               SELECT count(*) AS records, coalesce(sum(bytes), 0)::bigint AS bytes,
                 count(remind_at) AS reminded
               FROM quorate_records WHERE id = ANY($7::bytea[])
             ), held AS (
               UPDATE quorate_shards s SET turn = s.turn + 1,
                 records = s.records - r.records + $8::bigint,
                 bytes = s.bytes - r.bytes + $9::bigint,
                 reminded = s.reminded - r.reminded + $10::bigint
               FROM replaced r WHERE",
            is_own!(),
            "AND s.epoch = $3 AND s.turn = $6
               RETURNING s.turn
             ), changed AS (",
            $change,
            " RETURNING 1) SELECT turn FROM held"
        )
    };
}

pub(super) const OWNER: &str = "SELECT owner, epoch FROM quorate_shards WHERE shard = $1";

pub(super) const ANY_RECORD: &str =
    "SELECT 1 FROM quorate_records WHERE id >= $1 AND id < $2 LIMIT 1";

/// Finds a released shard with records, among those that begin with `$1`.
pub(super) const ANY_RELEASED: &str = "
    SELECT 1 FROM quorate_shards
    WHERE left(shard, length($1)) = $1 AND owner IS NULL AND records > 0 LIMIT 1";

/// Adds a shard. Replaces a claim that was never opened, whose holder may have saved no marker.
pub(super) const CLAIM: &str = "
    INSERT INTO quorate_shards AS s (shard, owner, epoch) VALUES ($1, $2, $3)
    ON CONFLICT (shard) DO UPDATE SET owner = excluded.owner, epoch = excluded.epoch
    WHERE NOT s.is_opened AND s.epoch <= excluded.epoch
    RETURNING 1";

/// Takes a shard that an operator has released, with the records that it has.
pub(super) const ADOPT: &str = "
    UPDATE quorate_shards SET owner = $2, epoch = $3, is_opened = false, turn = turn + 1,
      records = r.records, bytes = r.bytes, reminded = r.reminded
    FROM (
      SELECT count(*) AS records, coalesce(sum(bytes), 0)::bigint AS bytes,
        count(remind_at) AS reminded
      FROM quorate_records WHERE id >= $4 AND id < $5
    ) r
    WHERE shard = $1 AND owner IS NULL";

/// Waits for a write that has locked the shard's row, and fences all others that were sent.
pub(super) const OPEN: &str = concat!(
    "UPDATE quorate_shards s SET epoch = $3, is_opened = true, turn = turn + 1 WHERE",
    is_own!(),
    "AND s.epoch <= $3 RETURNING turn"
);

pub(super) const SAVE: &str = change!(
    "INSERT INTO quorate_records (shard, name, id, key, view, bytes, archive, archive_shape,
       state_shape, arguments, arguments_shape, saved_at, remind_at, expires_at)
     SELECT $1, $11::text, id, key, view::jsonb, bytes, archive, archive_shape,
       state_shape, arguments, arguments_shape, saved_at, remind_at, expires_at
     FROM held, unnest($7::bytea[], $12::text[], $13::text[], $14::bigint[], $15::bytea[],
       $16::bigint[], $17::bigint[], $18::bytea[], $19::bigint[], $20::bigint[], $21::bigint[],
       $22::bigint[]
     ) AS r (id, key, view, bytes, archive, archive_shape,
       state_shape, arguments, arguments_shape, saved_at, remind_at, expires_at)
     ON CONFLICT (id) DO UPDATE SET key = excluded.key, view = excluded.view,
       bytes = excluded.bytes, archive = excluded.archive, archive_shape = excluded.archive_shape,
       state_shape = excluded.state_shape, arguments = excluded.arguments,
       arguments_shape = excluded.arguments_shape, saved_at = excluded.saved_at,
       remind_at = excluded.remind_at, expires_at = excluded.expires_at"
);

pub(super) const DELETE: &str = change!(
    "DELETE FROM quorate_records WHERE id = ANY($7::bytea[]) AND EXISTS (SELECT 1 FROM held)"
);

pub(super) const LOAD: &str = read!(
    "SELECT archive, archive_shape, state_shape, arguments, arguments_shape, saved_at, remind_at,
       expires_at
     FROM quorate_records WHERE id = $6"
);

pub(super) const KEYS: &str = read!(
    "SELECT id FROM quorate_records WHERE id >= $6 AND id < $5 ORDER BY id LIMIT $7",
    "ORDER BY id"
);

pub(super) const REMINDERS: &str = read!(
    "SELECT id, remind_at AS due FROM quorate_records
     WHERE shard = $1 AND remind_at IS NOT NULL AND (remind_at, id) > ($6::bigint, $7::bytea)
     ORDER BY remind_at, id LIMIT $8",
    "ORDER BY due, id"
);

pub(super) const EXPIRIES: &str = read!(
    "SELECT id, expires_at AS due FROM quorate_records
     WHERE shard = $1 AND expires_at IS NOT NULL AND remind_at IS NULL
       AND (expires_at, id) > ($6::bigint, $7::bytea)
     ORDER BY expires_at, id LIMIT $8",
    "ORDER BY due, id"
);

pub(super) const CHILDREN: &str = read!(
    "SELECT id, 0::bigint AS due FROM quorate_records
     WHERE shard = $1 AND arguments_shape IS NOT NULL AND $6::bigint = 0 AND id > $7 AND id < $5
     ORDER BY id LIMIT $8",
    "ORDER BY id"
);

/// Finds the next shapes of both kinds: one step of a skip scan, which costs nothing for each key.
pub(super) const NEXT_SHAPES: &str = read!(
    "SELECT (SELECT state_shape FROM quorate_records
         WHERE shard = $1 AND state_shape IS NOT NULL AND state_shape >= $6 ORDER BY 1 LIMIT 1),
       (SELECT arguments_shape FROM quorate_records
         WHERE shard = $1 AND arguments_shape IS NOT NULL AND arguments_shape >= $7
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
