-- The tables that feed_postgres.sh fills. docs/guide/follow.md explains both.
-- A key may be too long for a B-tree, so the primary keys are digests: key_id = id_of('"alice"').
CREATE TABLE singletons (key jsonb, type text, tag text, value jsonb, key_id bytea PRIMARY KEY);
CREATE TABLE map_rows (key jsonb, map text, row jsonb, value jsonb, key_id bytea, row_id bytea,
                       PRIMARY KEY (key_id, map, row_id));
CREATE TABLE feed AS SELECT '' AS cursor, NULL::timestamptz AS current_at;

CREATE FUNCTION id_of(key jsonb) RETURNS bytea LANGUAGE sql STABLE AS $$
  SELECT sha256(convert_to(key::text, 'UTF8'))
$$;

-- jsonb cannot hold a NUL, so that becomes U+FFFF and "0". A real U+FFFF is doubled, which keeps
-- different keys apart. The first replacement hides each escaped backslash from the others.
CREATE FUNCTION without_nul(json_text text) RETURNS jsonb LANGUAGE sql IMMUTABLE AS $$
  SELECT replace(replace(replace(replace(json_text, '\\', '\u005c'), chr(65535), '\uffff'),
                         '\uffff', '\uffff\uffff'), '\u0000', '\uffff0')::jsonb
$$;

CREATE PROCEDURE claim_feed(start text) LANGUAGE plpgsql AS $$ BEGIN
  IF NOT pg_try_advisory_lock('feed'::regclass::oid::bigint) THEN RAISE 'another feeder runs'; END IF;
  IF start <> (SELECT cursor FROM feed) THEN RAISE 'another feeder has just run'; END IF;
  -- A plan that was made for a small table would scan it for each change, however large it grows.
  -- The scans that remain then seem costly, and must not be compiled each time.
  SET enable_seqscan = off;
  SET jit = off;
END $$;

CREATE PROCEDURE apply_line(json_text text) LANGUAGE plpgsql AS $$
DECLARE
  line jsonb := without_nul(json_text);
  id bytea := id_of(line->'key');
BEGIN
  CASE line->>'kind'
  WHEN 'reset' THEN
    DELETE FROM singletons;
    DELETE FROM map_rows;
  WHEN 'singleton' THEN
    IF line->'replaces_rows' THEN DELETE FROM map_rows WHERE key_id = id; END IF;
    INSERT INTO singletons VALUES (line->'key', line->>'type', line->>'tag', line->'value', id)
      ON CONFLICT (key_id) DO UPDATE SET type = excluded.type, tag = excluded.tag, value = excluded.value;
  WHEN 'erase' THEN
    DELETE FROM singletons WHERE key_id = id;
    DELETE FROM map_rows WHERE key_id = id;
  WHEN 'row' THEN
    INSERT INTO map_rows VALUES (line->'key', line->>'map', line->'row', line->'value', id, id_of(line->'row'))
      ON CONFLICT (key_id, map, row_id) DO UPDATE SET value = excluded.value;
  WHEN 'erase_row' THEN
    DELETE FROM map_rows WHERE key_id = id AND map = line->>'map' AND row_id = id_of(line->'row');
  WHEN 'clear' THEN
    IF line->>'map' IS NULL THEN
      DELETE FROM map_rows WHERE key_id = id;
    ELSE
      DELETE FROM map_rows WHERE key_id = id AND map = line->>'map';
    END IF;
  WHEN 'current' THEN
    UPDATE feed SET cursor = line->>'cursor', current_at = clock_timestamp();
  ELSE NULL;
  END CASE;
END $$;
