database:
  strategy: postgres           # LISTEN and NOTIFY, as in libcluster_postgres
  # url: postgres://shop:opensesame@db.internal/shop # or ecto://; the keys below override its parts. It is safer to keep it in a file:
  # url_file: /etc/gonode/database.url
  hostname: db.internal        # or the directory of a Unix socket; default: PGHOST, or localhost
  port: 5432
  username: shop
  # password: opensesame       # default: PGPASSWORD. It is safer to keep it in a file:
  # password_file: /etc/gonode/database.password
  database: shop               # must be the same for all nodes
  ssl: true                    # true verifies the server; or false, or an sslmode such as require; default: true with a CA, or prefer
  # ssl_ca_file: /etc/gonode/database-ca.pem # default: the system's CA certificates
  parameters: [application_name=gonode] # additional connection parameters
  channel_name: cluster        # required; must be the same for all nodes
  # channel_name_file: /etc/gonode/database.channel
  heartbeat_interval: 5s       # a number without a unit means milliseconds
