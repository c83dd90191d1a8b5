-- The sales of the shop of ticket_shop.hpp, with one line for each event. It runs on a mirror, and
-- needs SQLite 3.38 or later. With PAXTOR_VOTERS set:
--   paxtor state mirror shop.db &
--   sqlite3 -readonly -box shop.db < sales_report.sql
-- It is one statement, so all its numbers are of one moment.
WITH seats AS (
  SELECT key AS event, sum(value ->> 'sold') AS sold, sum(NOT value ->> 'sold') AS held
  FROM map_rows WHERE map = 'seats' GROUP BY key
), orders AS (
  -- An order's tag says how it stands.
  SELECT value ->> 'event' AS event,
         sum(tag = 'open') AS open,
         sum(tag = 'done') AS done,
         sum(tag = 'taken') AS too_late,
         sum(tag NOT IN ('open', 'done', 'taken')) AS failed
  FROM singletons WHERE type = 'order' GROUP BY event
), events AS (
  SELECT key AS event FROM singletons WHERE type = 'event'
)
SELECT event,
       ifnull(sold, 0) AS seats_sold,
       ifnull(held, 0) AS seats_held,
       ifnull(open, 0) AS orders_open,
       ifnull(done, 0) AS orders_done,
       ifnull(too_late, 0) AS orders_too_late,
       ifnull(failed, 0) AS orders_failed
FROM events LEFT JOIN seats USING (event) LEFT JOIN orders USING (event)
ORDER BY seats_sold DESC, event;
