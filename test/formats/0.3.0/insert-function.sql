create or replace function public.ayes_insert_13wged1iml4(records text, has_ids boolean, own_scope text, server text, as_role text, payload text) returns text language plpgsql set enable_seqscan = off set enable_bitmapscan = off set enable_sort = off set enable_hashjoin = off set enable_mergejoin = off set jit = off set plan_cache_mode = force_generic_plan as $ayes$
declare
  jobs jsonb := records; sent bigint := floor(date_part('epoch', clock_timestamp()) * 1000)::bigint; missing integer := jsonb_array_length(jobs); scope text; added text[] := '{}';
  has_notified boolean; duplicates text;
begin
  if as_role <> current_setting('role') then
    perform set_config('ayes.role', current_setting('role'), true) || set_config('role', as_role, true) where pg_has_role(session_user, to_regrole(quote_ident(case as_role when 'none' then session_user::text else as_role end))::oid, 'member') and not exists (select from pg_catalog.pg_class
    where relname = 'ayes_jobs' and has_table_privilege(oid, 'insert') and not has_table_privilege(to_regrole(quote_ident(case as_role when 'none' then session_user::text else as_role end))::oid, oid, 'insert'));
  end if;
  if own_scope is not null and server <> concat(date_part('epoch', pg_postmaster_start_time()), ' ', current_database()) then
    select said into scope from public.ayes_decisions where txn = 'scope';
    if scope <> own_scope then
      if own_scope is not null and coalesce(current_setting('ayes.role', true), '') <> '' then perform set_config('role', current_setting('ayes.role'), true) || set_config('ayes.role', '', true); end if;
      return null;
    end if;
    server := case when scope is null then '' else concat(date_part('epoch', pg_postmaster_start_time()), ' ', current_database()) end;
  end if;
  declare
    reads_first boolean := has_ids; are_over boolean[]; expired bigint[]; retired bigint; inserted integer;
  begin
  if has_ids and current_setting('transaction_isolation') = 'serializable' then
    select count(group_name) > count(distinct group_name) into reads_first from jsonb_to_recordset(jobs) job (ordinal integer, queue text, id text, data text, data_bytes bytea, priority integer,
        group_name text, delay_ms bigint, at_ms bigint, deduplicate_ms bigint, traceparent text, max_attempts integer);
  end if;
  for pass in 1 .. 5 loop
    if reads_first or pass > 1 then
      select array_agg(is_over order by ordinal), count(*) filter (where is_over is not false), array_agg(number) filter (where is_over)
        into are_over, missing, expired from jsonb_to_recordset(jobs) job (ordinal integer, queue text, id text, data text, data_bytes bytea, priority integer,
        group_name text, delay_ms bigint, at_ms bigint, deduplicate_ms bigint, traceparent text, max_attempts integer)
        left join lateral (select number, state in ('done', 'cancelled') and coalesce(deduplicates_until, 0) <= sent as is_over
          from public.ayes_jobs j where j.id = job.id and j.queue || '' = job.queue and reserved = 1 limit 1) earlier on true;
      exit when missing = 0;
      if pass > 4 then
        raise unique_violation using message = 'the sequence of ayes_jobs returned a number that is already in use. The job was not sent', hint = $hint$Run this SQL as the owner of the table: select setval(to_regclass('public.ayes_jobs_number_seq'), max(number)) from public.ayes_jobs$hint$;
      elsif expired is not null then
        foreach retired in array expired loop
          update public.ayes_jobs set reserved = case when lease is not null then 2 end where number = retired;
        end loop;
      elsif pass > 1 then
        if has_sequence_privilege(to_regclass('public.ayes_jobs_number_seq'), 'usage') then
      perform number from (select coalesce((select drawn from (select nextval(to_regclass('public.ayes_jobs_number_seq')) as drawn from (select generate_series(1, 1000000)) g) d where drawn > highest limit 1), setval(to_regclass('public.ayes_jobs_number_seq'), highest + 1))::text as number from (select max(number) as highest from public.ayes_jobs offset 0) h
    where highest > coalesce(pg_sequence_last_value(to_regclass('public.ayes_jobs_number_seq')), 0)) moved;
    end if;
      end if;
    end if;
    if has_ids then
    with fresh as (insert into public.ayes_jobs (queue, id, priority, group_name, data, data_bytes, traceparent, max_attempts,
        state, attempt, reserved, sent_at, due_at, sort_at, deduplicates_until, stage, sort_rank, turn)
      select queue, id, priority, group_name, data, data_bytes, traceparent, max_attempts,
        'waiting', 0, 1, sent, coalesce(at_ms, sent + delay_ms, sent), coalesce(at_ms, sent + delay_ms, sent), sent + deduplicate_ms,
        case when num_nonnulls(at_ms, delay_ms, group_name) = 0 and are_over[ordinal] is null then 1 else 2 end,
        case when num_nonnulls(at_ms, delay_ms, group_name) = 0 and are_over[ordinal] is null then -priority::bigint else 0 end,
        case when group_name is not null then 2 end
      from jsonb_to_recordset(jobs) job (ordinal integer, queue text, id text, data text, data_bytes bytea, priority integer,
        group_name text, delay_ms bigint, at_ms bigint, deduplicate_ms bigint, traceparent text, max_attempts integer)
      where are_over[ordinal] is not false on conflict do nothing returning queue, id)
      select count(*), added || array_agg(queue || ' ' || id) into inserted, added from fresh;
    else
    insert into public.ayes_jobs (queue, id, priority, group_name, data, data_bytes, traceparent, max_attempts,
        state, attempt, reserved, sent_at, due_at, sort_at, deduplicates_until, stage, sort_rank, turn)
      select queue, id, priority, group_name, data, data_bytes, traceparent, max_attempts,
        'waiting', 0, 1, sent, coalesce(at_ms, sent + delay_ms, sent), coalesce(at_ms, sent + delay_ms, sent), sent + deduplicate_ms,
        case when num_nonnulls(at_ms, delay_ms, group_name) = 0 and are_over[ordinal] is null then 1 else 2 end,
        case when num_nonnulls(at_ms, delay_ms, group_name) = 0 and are_over[ordinal] is null then -priority::bigint else 0 end,
        case when group_name is not null then 2 end
      from jsonb_to_recordset(jobs) job (ordinal integer, queue text, id text, data text, data_bytes bytea, priority integer,
        group_name text, delay_ms bigint, at_ms bigint, deduplicate_ms bigint, traceparent text, max_attempts integer)
      where are_over[ordinal] is not false on conflict do nothing;
    get diagnostics inserted = row_count;
    end if;
    exit when inserted = missing;
  end loop;
  end;
  if payload is not null then
    if current_setting('max_prepared_transactions') = '0' and current_setting('lock_timeout') = '0' then
      begin
        has_notified := case when pg_notification_queue_usage() > 0.5 then false
          when pg_try_advisory_xact_lock(1635348338, 2) then pg_notify('ayes_jobs', payload) is not null else false end;
      exception when insufficient_privilege then null;
      end;
    end if;
  end if;
  if own_scope is not null and coalesce(current_setting('ayes.role', true), '') <> '' then perform set_config('role', current_setting('ayes.role'), true) || set_config('ayes.role', '', true); end if;
  if has_ids and cardinality(added) < jsonb_array_length(jobs) then
    select string_agg(ordinal::text, ',') into duplicates from
      (select ordinal, queue || ' ' || id as name, row_number() over (partition by queue, id order by ordinal) as nth from jsonb_to_recordset(jobs) job (ordinal integer, queue text, id text, data text, data_bytes bytea, priority integer,
        group_name text, delay_ms bigint, at_ms bigint, deduplicate_ms bigint, traceparent text, max_attempts integer)) given
      where nth > 1 or name <> all (added);
  end if;
  return concat(case when has_notified then '!' end, duplicates, ';', server);
end$ayes$;
