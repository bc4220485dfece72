CREATE TABLE IF NOT EXISTS quorate_schema (version bigint PRIMARY KEY);

CREATE TABLE IF NOT EXISTS quorate_shards (
  shard     text PRIMARY KEY,           -- 'shop/carts:17'
  owner     bigint,                     -- the regions know this number too
  is_opened boolean NOT NULL DEFAULT false,
  epoch     bigint NOT NULL DEFAULT 0,
  turn      bigint NOT NULL DEFAULT 0,  -- raised by each write
  records   bigint NOT NULL DEFAULT 0,
  bytes     bigint NOT NULL DEFAULT 0,
  reminded  bigint NOT NULL DEFAULT 0
);

CREATE TABLE IF NOT EXISTS quorate_records (
  id              bytea PRIMARY KEY,    -- the shard, ':' and the key
  shard           text NOT NULL,
  name            text NOT NULL,        -- 'shop/carts', in one region 'shop/us-east/carts'
  key             text,                 -- NULL if text cannot hold the key
  view            jsonb,
  bytes           bigint NOT NULL,
  archive         bytea,                -- the state with its reminders
  archive_shape   bigint,
  state_shape     bigint,
  arguments       bytea,                -- of a supervised child
  arguments_shape bigint,
  saved_at        bigint NOT NULL,      -- times are milliseconds since 1970
  remind_at       bigint,
  expires_at      bigint
);

CREATE INDEX IF NOT EXISTS quorate_reminders ON quorate_records (shard ASC, remind_at, id)
  WHERE remind_at IS NOT NULL;
CREATE INDEX IF NOT EXISTS quorate_expiries ON quorate_records (shard ASC, expires_at, id)
  WHERE expires_at IS NOT NULL AND remind_at IS NULL;
CREATE INDEX IF NOT EXISTS quorate_children ON quorate_records (shard ASC, id)
  WHERE arguments_shape IS NOT NULL;
CREATE INDEX IF NOT EXISTS quorate_state_shapes ON quorate_records (shard ASC, state_shape)
  WHERE state_shape IS NOT NULL;
CREATE INDEX IF NOT EXISTS quorate_arguments_shapes ON quorate_records (shard ASC, arguments_shape)
  WHERE arguments_shape IS NOT NULL;

INSERT INTO quorate_schema VALUES (1) ON CONFLICT DO NOTHING;
