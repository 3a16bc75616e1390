# payonce with its own PostgreSQL; see doc/DEPLOYMENT.md.
name: payonce

x-database-url: &database-url postgresql://payonce:${POSTGRES_PASSWORD:?set it in .env}@db/payonce

services:
  db:
    # PostgreSQL 18 cannot open a volume that 17 has written, so this stays at 17.
    image: postgres:17
    restart: unless-stopped
    environment:
      POSTGRES_USER: payonce
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    volumes:
      - database:/var/lib/postgresql/data
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1, -U, payonce]
      interval: 2s
      retries: 30

  migrate:
    build: .
    command: [payonce, migrate]
    environment:
      DATABASE_URL: *database-url
    depends_on:
      db: {condition: service_healthy}

  payonce:
    build: .
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # Longer than stop_timeout.  The default of 10 s would lose paid responses.
    stop_grace_period: 16m
    environment:
      DATABASE_URL: *database-url
      # Add a line like these for each further vendor's key.
      PAYONCE_SECRET_FAL: ${FAL_KEY:-}
      PAYONCE_SECRET_OPENAI: ${OPENAI_API_KEY:-}
    ports:
      - 127.0.0.1:8791:8791
      - 127.0.0.1:8790:8790
    tmpfs: [/tmp]
    volumes:
      - state:/var/lib/payonce
      - secrets:/etc/payonce/secrets
    healthcheck:
      test: [CMD, payonce, ready]
      interval: 5s
    depends_on:
      migrate: {condition: service_completed_successfully}

volumes:
  database:
  secrets:
  state:
