# Three voters with TLS, each in a container of its own, with its log and its certificate in a volume.
# The image runs each command under `paxtor run`, so they need no `init: true`.
x-voter: &voter
  image: localhost/paxtor
  restart: always
  depends_on: {certs: {condition: service_completed_successfully}}
  healthcheck: {test: [CMD, paxtor, health, "127.0.0.1:4881"], interval: 5s, start_period: 30s}
  environment:
    # From `paxtor certs`: the voters, TLS and require_operator.
    PAXTOR_CONFIG: /var/lib/paxtor/tls/paxtor.json
    PAXTOR_DATA_DIR: /var/lib/paxtor/node
    PAXTOR_HEALTH: 127.0.0.1:4881

services:
  # Makes the authority once, and renews the certificates at each `up`.
  certs:
    image: localhost/paxtor
    build: {context: ../../.., dockerfile: tools/packaging/containers/Containerfile} # once, for all services
    user: root
    volumes: ["authority:/authority", "a:/voters/a", "b:/voters/b", "c:/voters/c"]
    entrypoint: [sh, -ec]
    command:
      - |
        cd /authority
        if [ -e certs/ca.key ]; then
          paxtor certs renew
        else
          paxtor certs authority --voters a=a:4800,b=b:4800,c=c:4800
          paxtor certs issue operator admin
        fi
        install -D -m 600 -t /voters/a/tls certs/a/*
        install -D -m 600 -t /voters/b/tls certs/b/*
        install -D -m 600 -t /voters/c/tls certs/c/*
        chown -R paxtor /voters/a /voters/b /voters/c
  a: {<<: *voter, command: [node, --name, a], volumes: ["a:/var/lib/paxtor"]}
  b: {<<: *voter, command: [node, --name, b], volumes: ["b:/var/lib/paxtor"]}
  c: {<<: *voter, command: [node, --name, c], volumes: ["c:/var/lib/paxtor"]}
  # For operators' calls: docker compose run --rm operator drain c
  operator:
    image: localhost/paxtor
    profiles: [operator]
    user: root
    volumes: ["authority:/authority:ro"]
    environment: {PAXTOR_CONFIG: /authority/certs/admin/paxtor.json}

volumes: {authority: {}, a: {}, b: {}, c: {}}
