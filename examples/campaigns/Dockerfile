# The program in an image. From the root of the repository:
#
#     docker build -f examples/campaigns/Dockerfile -t quorate .
#
# That is enough for 'sim'. 'run' and 'test' need your files too, and a base that can run them, with
# glibc 2.36 or later. A Compose file needs no other base, but its images from 'docker save':
#
#     docker build -f examples/campaigns/Dockerfile -t quorate --target with-project \
#         --build-context project=../shop --build-arg BASE=golang:1-bookworm .

ARG BASE=debian:bookworm-slim

FROM rust:1-slim-bookworm AS build
WORKDIR /quorate
COPY . .
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/quorate/target \
    cargo build --release --locked --package quorate-cli && \
    cp target/release/quorate /usr/local/bin/

FROM $BASE AS program
COPY --from=build /usr/local/bin/quorate /usr/local/bin/
USER 1000:1000
WORKDIR /tmp
# ^C: a campaign that has to go sums up what it came to.
STOPSIGNAL SIGINT
ENTRYPOINT ["quorate"]

# --build-context replaces this stage.
FROM scratch AS project

FROM program AS with-project
COPY --from=project --chown=1000:1000 . /project
WORKDIR /project

# The last stage is the default.
FROM program
