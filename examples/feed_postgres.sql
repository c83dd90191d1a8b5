-- The tables that feed_postgres.sh fills. docs/guide/follow.md explains both.
CREATE TABLE singletons (key jsonb PRIMARY KEY, type text, tag text, value jsonb);
CREATE TABLE map_rows (key jsonb, map text, row jsonb, value jsonb, PRIMARY KEY (key, map, row));
CREATE TABLE feed AS SELECT '' AS cursor, NULL::timestamptz AS current_at;

CREATE PROCEDURE claim_feed(start text) LANGUAGE plpgsql AS $$ BEGIN
  IF NOT pg_try_advisory_lock('feed'::regclass::oid::bigint) THEN RAISE 'another feeder runs'; END IF;
  IF start <> (SELECT cursor FROM feed) THEN RAISE 'another feeder has just run'; END IF;
END $$;

CREATE PROCEDURE apply_line(line jsonb) LANGUAGE plpgsql AS $$ BEGIN
  CASE line->>'kind'
  WHEN 'reset' THEN
    DELETE FROM singletons;
    DELETE FROM map_rows;
  WHEN 'singleton' THEN
    IF line->'replaces_rows' THEN DELETE FROM map_rows WHERE key = line->'key'; END IF;
    INSERT INTO singletons VALUES (line->'key', line->>'type', line->>'tag', line->'value')
      ON CONFLICT (key) DO UPDATE SET type = excluded.type, tag = excluded.tag, value = excluded.value;
  WHEN 'erase' THEN
    DELETE FROM singletons WHERE key = line->'key';
    DELETE FROM map_rows WHERE key = line->'key';
  WHEN 'row' THEN
    INSERT INTO map_rows VALUES (line->'key', line->>'map', line->'row', line->'value')
      ON CONFLICT (key, map, row) DO UPDATE SET value = excluded.value;
  WHEN 'erase_row' THEN
    DELETE FROM map_rows r WHERE key = line->'key' AND map = line->>'map' AND r.row = line->'row';
  WHEN 'clear' THEN
    DELETE FROM map_rows WHERE key = line->'key' AND map = coalesce(line->>'map', map);
  WHEN 'current' THEN
    UPDATE feed SET cursor = line->>'cursor', current_at = clock_timestamp();
  ELSE NULL;
  END CASE;
END $$;
