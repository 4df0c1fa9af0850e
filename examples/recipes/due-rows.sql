-- The table of due-rows.mjs.
CREATE TABLE subscriptions (
  id text PRIMARY KEY,
  cron text NOT NULL,
  time_zone text NOT NULL,
  due timestamptz(3) -- in milliseconds, like a Date; NULL turns the row off
);
INSERT INTO subscriptions VALUES ('alice', '0 8 * * MON', 'Europe/Berlin', now());
