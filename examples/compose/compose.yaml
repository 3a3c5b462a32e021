# A shop that can charge an order twice. docs/tutorials/compose.md finds and fixes that.
name: shop

x-shop: &shop
  build: .
  init: true
  environment:
    DATABASE_URL: postgresql://postgres:secret@db/postgres
    PAYMENTS_URL: http://api.payments.test:4000
    IDEMPOTENT: ${IDEMPOTENT:-no}

services:
  db:
    image: postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: secret
    volumes:
      - orders:/var/lib/postgresql/data
    healthcheck:
      # Without a host it would also accept the temporary server of the image's first start.
      test: [CMD, pg_isready, --host=localhost, --username=postgres]
      interval: 5s

  migrate:
    <<: *shop
    command: python3 migrate.py
    restart: on-failure
    depends_on:
      db: { condition: service_healthy }

  api:
    <<: *shop
    command: python3 api.py
    restart: unless-stopped
    ports: ["127.0.0.1:8000:8000"]
    depends_on:
      migrate: { condition: service_completed_successfully }

  worker:
    <<: *shop
    command: python3 worker.py
    restart: unless-stopped
    depends_on:
      migrate: { condition: service_completed_successfully }

  payments:
    <<: *shop
    command: python3 payments.py
    networks:
      default:
        aliases: [api.payments.test]
    x-quorate:
      faults: {}

volumes:
  orders:

x-quorate:
  length: 5s
  settle: 2s
  clients:
    templates: tests
