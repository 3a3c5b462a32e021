FROM debian:bookworm-slim
RUN apt-get update && apt-get install --yes --no-install-recommends python3 python3-psycopg2
COPY shop /shop
WORKDIR /shop
USER nobody
ENV PYTHONUNBUFFERED=1
