server_name: example.test
report_stats: false
trusted_key_servers: []
federation_domain_whitelist: []
listeners:
  - { port: 8008, type: http, bind_addresses: [127.0.0.1], resources: [{ names: [client] }] }
database:
  name: psycopg2
  args: { host: 127.0.0.1, port: 5432, user: postgres, password: postgres, dbname: synapse }
redis: { enabled: true, host: 127.0.0.1, port: 6380 }
enable_registration: true
enable_registration_without_verification: true
macaroon_secret_key: change me
rc_message: { per_second: 100, burst_count: 100 }
