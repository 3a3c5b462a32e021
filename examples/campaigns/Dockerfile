# The program in an image. The last argument is a folder with the archive of one release; see docs/install.md.
#
#     docker build -f examples/campaigns/Dockerfile -t quorate target/packages
#
# That is enough for 'sim'. 'run' and 'test' need your files too, and a base that can run them.
# A Compose file needs no other base, but its images from 'docker save':
#
#     docker build -f examples/campaigns/Dockerfile -t quorate --target with-project \
#         --build-context project=../shop --build-arg BASE=golang:1-bookworm target/packages

ARG BASE=debian:bookworm-slim

FROM $BASE AS program
ADD quorate-*-linux.tar.gz /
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
