FROM localhost/tools AS files
RUN mkdir -p /stock /hidden /gone/below /becomes-file /movable /vacant \
    && echo pears >/stock/list && chown -R 500:50 /stock /vacant && chmod 710 /stock /vacant && chmod 750 /hidden \
    && touch /hidden/file /gone/below/file /becomes-file/file /movable/file /removed \
    && echo linked >/first && ln /first /second && ln -s stock /shortcut && mkfifo /queue \
    && echo old >/dated && touch -d '2019-05-06 07:08:09' /dated && echo x >/special && chmod 6711 /special
RUN rm -r /gone /becomes-file /removed && mkdir /gone && touch /gone/new && echo plain >/becomes-file
ENV FROM_IMAGE=image OVERRIDDEN=image UNSET=image

FROM files AS seeded
RUN mkdir /common && touch /common/seed && chown 500 /common

FROM files AS program
ENTRYPOINT ["sh", "/observe.sh", "arguments"]
CMD ["of-image"]

FROM files AS worker
VOLUME /stock /scratch
WORKDIR /srv/worker
USER shop
SHELL ["/bin/ash", "-c"]
HEALTHCHECK --interval=1s CMD echo "$0 $(id -u) $PWD $HOME" >/tmp/check && mv /tmp/check /tmp/checked
