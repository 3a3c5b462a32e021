# Each service runs the function of `observe.sh` that it names, and prints what it sees.
name: seen

x-server: &server
  image: localhost/files
  pull_policy: never
  volumes: [&script "./observe.sh:/observe.sh:ro"]
  entrypoint: [sh, /observe.sh]
x-job: &job
  <<: *server
  x-quorate: { job: true }
x-program: &program
  image: localhost/program
  pull_policy: never
  volumes: [*script]
  x-quorate: { job: true }

services:
  layers: { <<: *job, command: layers }
  process:
    <<: *job
    command: process
    environment: [OVERRIDDEN=service, UNSET]
    ulimits: { nofile: { soft: 900, hard: 1900 }, core: 0 }
  mounts:
    <<: *job
    command: mounts
    volumes: [*script, "fresh:/deep/in/here", "copied:/stock", "owned:/vacant", "./Dockerfile:/bound"]
    tmpfs: [/hidden, /memory]
    secrets: [token]
    configs: [{ source: motto, target: /etc/motto, mode: 0440 }]
  uncopied:
    <<: *job
    command: uncopied
    volumes: [*script, { type: volume, source: uncopied, target: /stock, volume: { nocopy: true } }]
  linked: { <<: *job, command: linked, volumes: [*script, "linked:/shortcut"] }
  first: { <<: *job, command: "true", volumes: [*script, "common:/common"] }
  second:
    <<: *job
    image: localhost/seeded
    command: second
    volumes: [*script, "common:/common"]
    depends_on: { first: { condition: service_completed_successfully } }
  frozen: { <<: *job, command: frozen, read_only: true }
  worker: { <<: *job, image: localhost/worker, command: worker }

  stranger: { <<: *job, command: stranger, user: "4321", working_dir: /not/there }
  regrouped: { <<: *job, command: regrouped, user: "shop:audit", group_add: [staff, "999"] }
  limited: { <<: *job, command: limited, cap_drop: [ALL], cap_add: [NET_ADMIN] }
  supervised: { <<: *job, command: supervised, init: true }
  terminal: { <<: *job, command: terminal, tty: true, stdin_open: true }

  inherits: { <<: *program, environment: [NAME=command-of-image] }
  replaces: { <<: *program, environment: [NAME=own-command], command: one 'two three' }
  empties: { <<: *program, environment: [NAME=empty-command], command: [] }
  enters: { <<: *program, environment: [NAME=own-entrypoint], entrypoint: [sh, /observe.sh, arguments, own] }
  clears: { <<: *program, environment: [NAME=empty-entrypoint], entrypoint: [], command: sh /observe.sh arguments alone }

  mail:
    <<: *server
    command: mail
    hostname: relay
    domainname: corp.test
    networks: { default: { aliases: [smtp.corp.test] } }
  pool: { <<: *server, command: sleep 9999, deploy: { replicas: 3 } }
  network:
    <<: *job
    command: network
    depends_on: [pool]
    links: ["mail:post"]
    extra_hosts: ["printer=127.0.0.9"]
  tuned:
    <<: *job
    command: tuned
    sysctls:
      net.ipv4.tcp_keepalive_time: 40
      net.ipv4.tcp_keepalive_intvl: 4
      net.ipv4.tcp_keepalive_probes: 2
      net.ipv4.tcp_retries2: 6
      net.ipv4.tcp_syn_retries: 3
      net.core.somaxconn: 77
      net.ipv4.tcp_fin_timeout: 11
  isolated: { <<: *job, command: isolated, network_mode: none, depends_on: [mail] }

volumes: { fresh: , copied: , owned: , uncopied: , linked: , common: }
secrets: { token: { environment: PATH } }
configs: { motto: { content: onwards } }
x-quorate: { faults: {}, length: 1s, settle: 1s }
