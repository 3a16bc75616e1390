# payonce.rules.yml - what a person must do something about.
#
# In prometheus.yml: rule_files: [/usr/share/payonce/prometheus/payonce.rules.yml]
# Each description says what to do; `payonce` is called where its configuration is.
groups:
  - name: payonce
    rules:
      - alert: PayonceParked
        expr: payonce_oldest_parked_seconds > 600
        annotations:
          summary: "{{ $labels.kind }}: a task has been parked for {{ $value | humanizeDuration }}"
          description: >-
            Nobody knows whether its provider took the request, so it waits for a person.
            `payonce parked` says what to look for at the provider, and has the command for each finding.

      - alert: PayonceKindHeld
        # a person who holds a kind knows of it
        expr: payonce_kind_held{reason!="operator"} == 1
        annotations:
          summary: "{{ $labels.kind }} is held ({{ $labels.reason }})"
          description: >-
            None of its tasks is sent. `payonce status` says why: fix that (the key, the account, the
            provider, the budget), then run `payonce release {{ $labels.kind }}`.

      - alert: PayonceNoHost
        expr: payonce_hosts_alive == 0
        for: 2m
        annotations:
          summary: "No payonced is running"
          description: >-
            Nothing is sent, and no result is fetched. Start the service payonce on a host;
            `payonce doctor` there says what keeps it from running.

      - alert: PayonceHostSilent
        expr: time() - payonce_host_seen_timestamp_seconds > 600
        annotations:
          summary: "{{ $labels.host }} has been silent for {{ $value | humanizeDuration }}"
          description: >-
            It did not shut down cleanly. Start payonced there again: its state_dir may have receipts and files
            that nobody else has. If it is gone for good, run `payonce waive {{ $labels.host }} --note WHY`.

      - alert: PayonceHostAwaited
        # After a routine switchover, every host applies its receipts within moments.
        expr: payonce_host_awaited == 1
        for: 3m
        annotations:
          summary: "The database has failed over or was restored, and tasks wait for {{ $labels.host }}"
          description: >-
            No older task and no new one with a key is sent until that host has applied its receipts.
            Start payonced there. If it is gone for good, `payonce status` has the command that waives it.

      - alert: PayonceBudget
        expr: payonce_budget_used >= 0.8 * payonce_budget_limit
        annotations:
          summary: "Budget {{ $labels.budget }}{{ with $labels.customer }} of {{ . }}{{ end }}: {{ $value }} {{ $labels.currency }} are used"
          description: >-
            That is 80 % or more. At its limit its tasks wait until the next period. If they should not, raise
            the budget in payonce.conf and run `payonce reload`.

      - alert: PayonceStore
        expr: payonce_store_waiting > 0
        for: 10m
        annotations:
          summary: "{{ $labels.kind }}: the store does not take the files of {{ $value }} tasks"
          description: >-
            They are paid for and on the disk, and hold up those behind them. `payonce status` has the store's
            response. Correct its address, region or key, then run `payonce reload`.

      - alert: PayonceWaiting
        # a held kind has an alert of its own, and so have the store and an awaited host
        expr: >-
          payonce_oldest_pending_seconds > 900 unless on (kind) (payonce_kind_held or payonce_store_waiting)
          unless on () payonce_host_awaited
        for: 5m
        annotations:
          summary: "{{ $labels.kind }}: a task has waited for {{ $value | humanizeDuration }}"
          description: >-
            `payonce status` says whether a running host serves this kind, and whether its provider is rate
            limiting. If neither is the cause, too few run at once: raise its concurrency in payonce.conf.

      - alert: PayonceUnseen
        expr: absent(payonce_hosts_alive)
        for: 5m
        annotations:
          summary: "Nobody is watching payonce"
          description: >-
            Prometheus has no metrics from it, so no other alert can fire. Look at its target for payonce: does
            `payonce console` run, does its login work, does `payonce metrics` print something?
