openapi: 3.1.0
info:
  title: rqlited HTTP API
  version: 3.0.0
  description: See http-api.md for details. x-permissions lists what a user needs when authentication is enabled.
  license: {name: MIT, identifier: MIT}
servers:
- {url: 'http://localhost:4001'}
security:
- {}
- basic: []
paths:
  /db/execute:
    parameters:
    - {$ref: '#/components/parameters/tag'}
    - {$ref: '#/components/parameters/transaction'}
    - {$ref: '#/components/parameters/tx'}
    - {$ref: '#/components/parameters/Rqlite-Tx'}
    - {$ref: '#/components/parameters/settings'}
    - {$ref: '#/components/parameters/connection'}
    - {$ref: '#/components/parameters/connection_options'}
    - {$ref: '#/components/parameters/db_timeout'}
    - {$ref: '#/components/parameters/associative'}
    - {$ref: '#/components/parameters/exact'}
    - {$ref: '#/components/parameters/text_strings'}
    - {$ref: '#/components/parameters/blob_array'}
    - {$ref: '#/components/parameters/errors'}
    - {$ref: '#/components/parameters/raft_index'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timings'}
    - {$ref: '#/components/parameters/noparse'}
    - {$ref: '#/components/parameters/norwrandom'}
    - {$ref: '#/components/parameters/norwtime'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    - {$ref: '#/components/parameters/nofk'}
    - {$ref: '#/components/parameters/busy_timeout'}
    - {$ref: '#/components/parameters/Idempotency-Key'}
    - {$ref: '#/components/parameters/Idempotency-Serial'}
    - {$ref: '#/components/parameters/queue'}
    - {$ref: '#/components/parameters/wait'}
    - {$ref: '#/components/parameters/noleader'}
    post:
      operationId: execute
      summary: Execute writes
      x-permissions: [execute]
      requestBody: {$ref: '#/components/requestBodies/Statements'}
      responses:
        '200': {$ref: '#/components/responses/Results'}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '408': {$ref: '#/components/responses/QueueTimeout'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Reused'}
        '501': {$ref: '#/components/responses/Unsupported'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/query:
    parameters:
    - {$ref: '#/components/parameters/tag'}
    - {$ref: '#/components/parameters/q'}
    - {$ref: '#/components/parameters/level'}
    - {$ref: '#/components/parameters/freshness'}
    - {$ref: '#/components/parameters/freshness_strict'}
    - {$ref: '#/components/parameters/linearizable_timeout'}
    - {$ref: '#/components/parameters/qualify_columns'}
    - {$ref: '#/components/parameters/transaction'}
    - {$ref: '#/components/parameters/tx'}
    - {$ref: '#/components/parameters/Rqlite-Tx'}
    - {$ref: '#/components/parameters/settings'}
    - {$ref: '#/components/parameters/connection'}
    - {$ref: '#/components/parameters/connection_options'}
    - {$ref: '#/components/parameters/db_timeout'}
    - {$ref: '#/components/parameters/associative'}
    - {$ref: '#/components/parameters/exact'}
    - {$ref: '#/components/parameters/text_strings'}
    - {$ref: '#/components/parameters/blob_array'}
    - {$ref: '#/components/parameters/errors'}
    - {$ref: '#/components/parameters/raft_index'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timings'}
    - {$ref: '#/components/parameters/noparse'}
    - {$ref: '#/components/parameters/norwrandom'}
    - {$ref: '#/components/parameters/norwtime'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    get:
      operationId: queryOne
      summary: Run one read
      x-permissions: [query]
      responses:
        '200': {$ref: '#/components/responses/Results'}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Reused'}
        '501': {$ref: '#/components/responses/Unsupported'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
    post:
      operationId: query
      summary: Run reads
      x-permissions: [query]
      requestBody: {$ref: '#/components/requestBodies/Statements'}
      responses:
        '200': {$ref: '#/components/responses/Results'}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Reused'}
        '501': {$ref: '#/components/responses/Unsupported'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/request:
    parameters:
    - {$ref: '#/components/parameters/tag'}
    - {$ref: '#/components/parameters/transaction'}
    - {$ref: '#/components/parameters/tx'}
    - {$ref: '#/components/parameters/Rqlite-Tx'}
    - {$ref: '#/components/parameters/settings'}
    - {$ref: '#/components/parameters/connection'}
    - {$ref: '#/components/parameters/connection_options'}
    - {$ref: '#/components/parameters/db_timeout'}
    - {$ref: '#/components/parameters/associative'}
    - {$ref: '#/components/parameters/exact'}
    - {$ref: '#/components/parameters/text_strings'}
    - {$ref: '#/components/parameters/blob_array'}
    - {$ref: '#/components/parameters/errors'}
    - {$ref: '#/components/parameters/raft_index'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timings'}
    - {$ref: '#/components/parameters/noparse'}
    - {$ref: '#/components/parameters/norwrandom'}
    - {$ref: '#/components/parameters/norwtime'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    - {$ref: '#/components/parameters/level'}
    - {$ref: '#/components/parameters/freshness'}
    - {$ref: '#/components/parameters/freshness_strict'}
    - {$ref: '#/components/parameters/linearizable_timeout'}
    - {$ref: '#/components/parameters/qualify_columns'}
    - {$ref: '#/components/parameters/nofk'}
    - {$ref: '#/components/parameters/busy_timeout'}
    - {$ref: '#/components/parameters/Idempotency-Key'}
    - {$ref: '#/components/parameters/Idempotency-Serial'}
    post:
      operationId: request
      summary: Run reads and writes
      x-permissions: [query, execute]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: '#/components/schemas/Statements'}
      responses:
        '200': {$ref: '#/components/responses/Results'}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '409': {$ref: '#/components/responses/Conflict'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '422': {$ref: '#/components/responses/Reused'}
        '501': {$ref: '#/components/responses/Unsupported'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/sql:
    parameters:
    - {$ref: '#/components/parameters/q'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timings'}
    get:
      operationId: analyzeOne
      summary: Show a statement as it would run
      x-permissions: [query]
      responses:
        '200':
          description: One result per statement.
          content:
            application/json:
              schema:
                type: object
                required: [results]
                properties:
                  results:
                    type: array
                    items: {type: object}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
    post:
      operationId: analyze
      summary: Show statements as they would run
      x-permissions: [query]
      requestBody: {$ref: '#/components/requestBodies/Statements'}
      responses:
        '200':
          description: One result per statement.
          content:
            application/json:
              schema:
                type: object
                required: [results]
                properties:
                  results:
                    type: array
                    items: {type: object}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /db/activity:
    parameters:
    - {$ref: '#/components/parameters/tag'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timeout'}
    get:
      operationId: activity
      summary: List running statements and open transactions (any of the permissions; status shows all users)
      x-permissions: [query, execute, load, status, leader-ops]
      responses:
        '200':
          description: The oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [activity]
                properties:
                  activity:
                    type: array
                    items: {$ref: '#/components/schemas/ActivityItem'}
                  warnings:
                    type: array
                    items: {type: string}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
    delete:
      operationId: cancelByTag
      summary: Cancel the user's own request by its tag (any of the permissions)
      x-permissions: [query, execute, load, status, leader-ops]
      responses:
        '202': {description: Accepted. The statement may still finish.}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/activity/{id}:
    parameters:
    - {name: id, in: path, required: true, schema: {type: string}}
    - {$ref: '#/components/parameters/timeout'}
    delete:
      operationId: cancel
      summary: Cancel a statement or transaction (any of the permissions; leader-ops cancels for all users)
      x-permissions: [query, execute, load, status, leader-ops]
      responses:
        '202': {description: Accepted. The statement may still finish.}
        '404':
          description: It is not running, or the user may not cancel it.
          content:
            text/plain: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/changes:
    parameters:
    - {$ref: '#/components/parameters/since'}
    - {$ref: '#/components/parameters/Last-Event-ID'}
    - {$ref: '#/components/parameters/tables'}
    - {$ref: '#/components/parameters/snapshot'}
    - {$ref: '#/components/parameters/ddl'}
    - {$ref: '#/components/parameters/exact'}
    - {$ref: '#/components/parameters/blob_array'}
    get:
      operationId: changes
      summary: Stream row changes
      x-permissions: [query, changes]
      responses:
        '200':
          description: One event per log entry.
          content:
            text/event-stream: {}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '409': {$ref: '#/components/responses/Conflict'}
        '410': {$ref: '#/components/responses/TooOld'}
        '501': {$ref: '#/components/responses/Unsupported'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/watch:
    parameters:
    - {$ref: '#/components/parameters/q'}
    - {$ref: '#/components/parameters/associative'}
    - {$ref: '#/components/parameters/exact'}
    - {$ref: '#/components/parameters/blob_array'}
    - {$ref: '#/components/parameters/qualify_columns'}
    - {$ref: '#/components/parameters/db_timeout'}
    get:
      operationId: watch
      summary: Stream the results of a live query
      x-permissions: [query]
      responses:
        '200':
          description: Each event holds a SqlResponse.
          content:
            text/event-stream: {}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/backup:
    parameters:
    - {$ref: '#/components/parameters/fmt'}
    - {$ref: '#/components/parameters/vacuum'}
    - {$ref: '#/components/parameters/compress'}
    - {$ref: '#/components/parameters/tables'}
    - {$ref: '#/components/parameters/noleader'}
    - {$ref: '#/components/parameters/raft_index'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/redirect'}
    get:
      operationId: backup
      summary: Download a backup
      x-permissions: [backup]
      responses:
        '200':
          description: A SQLite file or SQL text.
          content:
            application/octet-stream: {}
            application/sql: {}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        '507': {$ref: '#/components/responses/DiskFull'}
        default: {$ref: '#/components/responses/Failed'}
  /db/load:
    parameters:
    - {$ref: '#/components/parameters/tag'}
    - {$ref: '#/components/parameters/transaction'}
    - {$ref: '#/components/parameters/settings'}
    - {$ref: '#/components/parameters/nofk'}
    - {$ref: '#/components/parameters/errors'}
    - {$ref: '#/components/parameters/db_timeout'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timings'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    post:
      operationId: load
      summary: Replace the database with a SQLite file, or execute SQL text
      x-permissions: [load]
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
          text/plain:
            schema: {type: string}
      responses:
        '200':
          description: A SqlResponse in JSON. As in rqlite, it is labelled as text.
          content:
            text/plain:
              schema:
                type: string
                contentMediaType: application/json
                contentSchema: {$ref: '#/components/schemas/SqlResponse'}
        '301': {$ref: '#/components/responses/Redirect'}
        '400':
          description: A SqlResponse with the error of a SQL text, or a line about an invalid parameter or body.
          content:
            text/plain: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '413': {$ref: '#/components/responses/TooLarge'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /db/optimize:
    parameters:
    - {$ref: '#/components/parameters/limit'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    post:
      operationId: optimize
      summary: Update the planner statistics
      x-permissions: [optimize]
      responses:
        '200':
          description: The number of analyzed tables.
          content:
            application/json:
              schema:
                type: object
                required: [tables_optimized]
                properties:
                  tables_optimized: {type: integer}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /boot:
    post:
      operationId: boot
      summary: Load a SQLite file into a single node
      x-permissions: [load]
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
      responses:
        '200': {description: Loaded.}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /nodes:
    parameters:
    - {$ref: '#/components/parameters/nonvoters'}
    - {$ref: '#/components/parameters/ver'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/pretty'}
    get:
      operationId: nodes
      summary: List and probe members
      x-permissions: [status]
      responses:
        '200':
          description: Members by ID, or a list with ver=2.
          content:
            application/json:
              schema:
                anyOf:
                - type: object
                  additionalProperties: {$ref: '#/components/schemas/Node'}
                - type: object
                  required: [nodes]
                  additionalProperties: false
                  properties:
                    nodes:
                      type: array
                      items: {$ref: '#/components/schemas/Node'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /leader:
    parameters:
    - {$ref: '#/components/parameters/wait'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    get:
      operationId: leader
      summary: Show the leader
      x-permissions: [leader-ops]
      responses:
        '200':
          description: The leader.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/Node'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/MembershipFailed'}
    post:
      operationId: stepDown
      summary: Transfer leadership
      x-permissions: [leader-ops]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                id: {type: string}
      responses:
        '200': {description: 'Started, or with wait, finished.'}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NoSuchMember'}
        '500': {$ref: '#/components/responses/MembershipFailed'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/MembershipFailed'}
  /remove:
    parameters:
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    delete:
      operationId: remove
      summary: Remove a member
      x-permissions: [remove]
      requestBody: {$ref: '#/components/requestBodies/Member'}
      responses:
        '200': {description: Removed.}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/MembershipFailed'}
  /promote:
    parameters:
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    post:
      operationId: promote
      summary: Make a read replica a voter (needs either permission)
      x-permissions: [join, promote]
      requestBody: {$ref: '#/components/requestBodies/Member'}
      responses:
        '200': {description: The member has that role.}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NoSuchMember'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/MembershipFailed'}
  /demote:
    parameters:
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    post:
      operationId: demote
      summary: Make a voter a read replica (needs either permission)
      x-permissions: [remove, demote]
      requestBody: {$ref: '#/components/requestBodies/Member'}
      responses:
        '200': {description: The member has that role.}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/NoSuchMember'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/MembershipFailed'}
  /users:
    parameters:
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    get:
      operationId: listUsers
      summary: List the users that the cluster keeps, with their password hashes
      x-permissions: [all]
      responses:
        '200':
          description: The users, as in a users file.
          content:
            application/json:
              schema: {type: array, items: {$ref: '#/components/schemas/User'}}
        '301': {$ref: '#/components/responses/Redirect'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '409': {$ref: '#/components/responses/UsersFailed'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/UsersFailed'}
  /users/{name}:
    parameters:
    - {name: name, in: path, required: true, schema: {type: string}}
    - {$ref: '#/components/parameters/timeout'}
    - {$ref: '#/components/parameters/retries'}
    - {$ref: '#/components/parameters/redirect'}
    put:
      operationId: putUser
      summary: Add or change a user
      x-permissions: [all]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                perms: {type: array, items: {type: string}, description: Replaces the permissions.}
                grant: {type: array, items: {type: string}, description: Adds permissions.}
                revoke: {type: array, items: {type: string}, description: Removes permissions.}
                expires: {type: [string, 'null'], description: A duration or a time; null for never.}
                new_password: {type: boolean, description: Generate a new password.}
                password: {type: string, description: A crypt(3) hash to use instead.}
                exists: {type: boolean, description: Fail unless the user does or does not exist.}
                username: {type: string, description: Must equal the name in the path.}
      responses:
        '200':
          description: The user. password is present only if one was generated, and is then in clear text.
          content:
            application/json:
              schema: {$ref: '#/components/schemas/User'}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/UsersFailed'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/UsersFailed'}
        '409': {$ref: '#/components/responses/UsersFailed'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/UsersFailed'}
    delete:
      operationId: removeUser
      summary: Remove a user
      x-permissions: [all]
      responses:
        '200':
          description: The user is removed.
          content:
            application/json:
              schema: {type: object}
        '301': {$ref: '#/components/responses/Redirect'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '404': {$ref: '#/components/responses/UsersFailed'}
        '409': {$ref: '#/components/responses/UsersFailed'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/UsersFailed'}
  /join:
    post:
      operationId: join
      summary: Add a member (used by nodes; a read replica needs either permission)
      x-permissions: [join, join-read-only]
      requestBody: {$ref: '#/components/requestBodies/Join'}
      responses:
        '200': {description: Joined.}
        '301': {$ref: '#/components/responses/Redirect'}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /notify:
    post:
      operationId: notify
      summary: Announce a node for bootstrapping (used by nodes)
      x-permissions: [join]
      requestBody: {$ref: '#/components/requestBodies/Join'}
      responses:
        '200': {description: Recorded.}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /readyz:
    parameters:
    - {$ref: '#/components/parameters/noleader'}
    - {$ref: '#/components/parameters/sync'}
    - {$ref: '#/components/parameters/timeout'}
    get:
      operationId: ready
      summary: Check readiness
      x-permissions: [ready]
      responses:
        '200':
          description: Ready.
          content:
            text/plain: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '503': {$ref: '#/components/responses/Unavailable'}
        default: {$ref: '#/components/responses/Failed'}
  /snapshot:
    parameters:
    - {$ref: '#/components/parameters/trailing_logs'}
    post:
      operationId: snapshot
      summary: Snapshot this node and compact its log
      x-permissions: [snapshot]
      responses:
        '200': {description: Taken.}
        '204': {description: Nothing new.}
        '400': {$ref: '#/components/responses/Invalid'}
        '401': {$ref: '#/components/responses/Unauthorized'}
        '507': {$ref: '#/components/responses/DiskFull'}
        default: {$ref: '#/components/responses/Failed'}
  /reap:
    post:
      operationId: reap
      summary: Merge snapshots
      x-permissions: [snapshot]
      responses:
        '200':
          description: Counts of merged files.
          content:
            application/json:
              schema: {type: object}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /db/statements:
    parameters:
    - name: sort
      in: query
      description: The counter to sort by, in descending order.
      schema: {type: string, default: total_time, enum: [total_time, max_time, wait_time, calls, rows, full_scan_steps, conflicts, errors]}
    - {$ref: '#/components/parameters/cluster'}
    - {$ref: '#/components/parameters/limit'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/timeout'}
    get:
      operationId: statementStats
      summary: Show statement statistics
      x-permissions: [status]
      responses:
        '200':
          description: Counters by normalized SQL. Times are in seconds.
          content:
            application/json:
              schema:
                type: object
                required: [enabled, evicted, statements]
                properties:
                  enabled: {type: boolean}
                  evicted: {type: integer}
                  hidden: {type: boolean, description: 'The user may read only some tables, and gets no statements.'}
                  warnings: {type: array, items: {type: string}, description: Members that did not respond.}
                  since: {type: string, format: date-time}
                  statements:
                    type: array
                    items:
                      type: object
                      properties:
                        id: {type: string}
                        sql: {type: string}
                        truncated: {type: boolean}
                        total_time: {type: number}
                        max_time: {type: number}
                        wait_time: {type: number}
                        parameters: {type: integer}
                        calls: {type: integer}
                        rows: {type: integer}
                        full_scan_steps: {type: integer}
                        conflicts: {type: integer}
                        errors: {type: integer}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
    delete:
      operationId: resetStatementStats
      summary: Reset statement statistics
      x-permissions: [status]
      responses:
        '204': {description: The statistics were reset.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /status:
    parameters:
    - {$ref: '#/components/parameters/key'}
    - {$ref: '#/components/parameters/pretty'}
    get:
      operationId: status
      summary: Show node status
      x-permissions: [status]
      responses:
        '200':
          description: An object, or the value at key.
          content:
            application/json:
              schema: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /debug/vars:
    parameters:
    - {$ref: '#/components/parameters/key'}
    get:
      operationId: vars
      summary: Show counters
      x-permissions: [status]
      responses:
        '200':
          description: An object, or the value at key.
          content:
            application/json:
              schema: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /metrics:
    get:
      operationId: metrics
      summary: Export metrics
      x-permissions: [status]
      responses:
        '200':
          description: Prometheus text format.
          content:
            text/plain: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /metrics/samples:
    parameters:
    - name: at
      in: query
      description: Return only the last sample up to this time (RFC 3339).
      schema: {type: string, format: date-time}
    - name: day
      in: query
      description: Return a day of samples, one for each 100 s.
      schema: {type: boolean}
    - {$ref: '#/components/parameters/cluster'}
    - {$ref: '#/components/parameters/pretty'}
    - {$ref: '#/components/parameters/since'}
    - {$ref: '#/components/parameters/timeout'}
    get:
      operationId: metricSamples
      summary: Show recent samples and events
      x-permissions: [status]
      responses:
        '200':
          description: Samples and events, oldest first. With cluster, nodes replaces id, values and events.
          content:
            application/json:
              schema:
                type: object
                required: [start_time, time, collection_interval, cdc_enabled]
                properties:
                  start_time: {type: string, format: date-time}
                  time: {type: string, format: date-time}
                  collection_interval: {type: string}
                  cdc_enabled: {type: boolean}
                  id: {type: string}
                  values: {$ref: '#/components/schemas/Samples'}
                  events: {$ref: '#/components/schemas/LoggedEvents'}
                  nodes:
                    type: array
                    items:
                      type: object
                      properties:
                        id: {type: string}
                        values: {$ref: '#/components/schemas/Samples'}
                        events: {$ref: '#/components/schemas/LoggedEvents'}
                  warnings: {type: array, items: {type: string}, description: Members that did not respond.}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /metrics/metadata:
    parameters:
    - {$ref: '#/components/parameters/pretty'}
    get:
      operationId: metricMetadata
      summary: Describe the values of a sample
      x-permissions: [status]
      responses:
        '200':
          description: The type, unit and description of each value, under the same two keys as in a sample.
          content:
            application/json:
              schema: {type: object}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /debug/pprof/:
    get:
      operationId: profile
      summary: Show threads, memory and the command line (with -http-pprof)
      x-permissions: [status]
      responses:
        '200':
          description: Diagnostics.
          content:
            text/plain: {}
            text/html: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /licenses:
    get:
      operationId: licenses
      summary: Show licences
      x-permissions: [status]
      responses:
        '200':
          description: Licence texts.
          content:
            text/plain: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
  /console/:
    get:
      operationId: console
      summary: Open the web console
      x-permissions: [ui]
      responses:
        '200':
          description: The page.
          content:
            text/html: {}
        '401': {$ref: '#/components/responses/Unauthorized'}
        default: {$ref: '#/components/responses/Failed'}
components:
  securitySchemes:
    basic: {type: http, scheme: basic}
  parameters:
    associative:
      name: associative
      in: query
      description: Return rows as objects.
      schema: {$ref: '#/components/schemas/Flag'}
    blob_array:
      name: blob_array
      in: query
      description: Return blobs as byte arrays.
      schema: {$ref: '#/components/schemas/Flag'}
    busy_timeout:
      name: busy_timeout
      in: query
      description: Longest wait of a transaction for the write lease or for row locks.
      schema: {$ref: '#/components/schemas/Duration'}
    cluster:
      name: cluster
      in: query
      description: Include all members, not only this node.
      schema: {type: boolean}
    compress:
      name: compress
      in: query
      description: Compress with gzip.
      schema: {$ref: '#/components/schemas/Flag'}
    db_timeout:
      name: db_timeout
      in: query
      description: Execution limit; can only shorten the server's.
      schema: {$ref: '#/components/schemas/Duration'}
    ddl:
      name: ddl
      in: query
      description: Include schema changes.
      schema: {type: boolean}
    errors:
      name: errors
      in: query
      description: With v1, omit error_v2 from failed statements. With v2, add it even under -http-error-v2=false.
      schema:
        type: string
        enum: [v1, v2]
    exact:
      name: exact
      in: query
      description: Return values as stored.
      schema: {$ref: '#/components/schemas/Flag'}
    fmt:
      name: fmt
      in: query
      description: Backup format.
      schema:
        type: string
        enum: [binary, delete, sql]
    freshness:
      name: freshness
      in: query
      description: With level=none, the longest time since leader contact.
      schema: {$ref: '#/components/schemas/Duration'}
    freshness_strict:
      name: freshness_strict
      in: query
      description: Also bound the age of unapplied writes.
      schema: {$ref: '#/components/schemas/Flag'}
    key:
      name: key
      in: query
      description: Return only this dotted path.
      schema: {type: string}
    level:
      name: level
      in: query
      description: Read consistency; weak by default.
      schema:
        type: string
        enum: [none, weak, linearizable, strong, auto]
    limit:
      name: limit
      in: query
      description: The maximum number of statements (from 1; 100 by default), or the analysis limit (1000 by default).
      schema: {type: integer, minimum: 0}
    linearizable_timeout:
      name: linearizable_timeout
      in: query
      description: Longest wait of a linearizable or strong read.
      schema: {$ref: '#/components/schemas/Duration'}
    nofk:
      name: nofk
      in: query
      description: Disable foreign keys for this request.
      schema: {type: boolean}
    noleader:
      name: noleader
      in: query
      description: Do not require a leader.
      schema: {type: boolean}
    nonvoters:
      name: nonvoters
      in: query
      description: Include read replicas.
      schema: {$ref: '#/components/schemas/Flag'}
    noparse:
      name: noparse
      in: query
      description: RETURNING gives IDs instead of rows.
      schema: {$ref: '#/components/schemas/Flag'}
    norwrandom:
      name: norwrandom
      in: query
      description: No effect.
      schema: {$ref: '#/components/schemas/Flag'}
    norwtime:
      name: norwtime
      in: query
      description: No effect.
      schema: {$ref: '#/components/schemas/Flag'}
    pretty:
      name: pretty
      in: query
      description: Indent JSON.
      schema: {$ref: '#/components/schemas/Flag'}
    q:
      name: q
      in: query
      description: The SQL statement. Required with GET.
      schema: {type: string}
    qualify_columns:
      name: qualify_columns
      in: query
      description: Name columns table.column.
      schema: {$ref: '#/components/schemas/Flag'}
    queue:
      name: queue
      in: query
      description: Respond before the write is durable.
      schema: {type: boolean}
    raft_index:
      name: raft_index
      in: query
      description: Report the log index.
      schema: {$ref: '#/components/schemas/Flag'}
    redirect:
      name: redirect
      in: query
      description: Redirect to the leader instead of forwarding.
      schema: {$ref: '#/components/schemas/Flag'}
    retries:
      name: retries
      in: query
      description: Extra attempts to reach another node.
      schema: {type: integer, format: int64}
    connection:
      name: connection
      in: query
      description: The state of a connection from an earlier response; empty for a new one. POST only.
      schema: {type: string}
    connection_options:
      name: connection_options
      in: query
      description: A comma-separated list of abort, close, complete, concurrent, describe, detach, exact, retry and transaction_temp.
      schema: {type: string}
    settings:
      name: settings
      in: query
      description: Connection settings from an earlier response; empty for a new connection.
      schema: {type: string}
    since:
      name: since
      in: query
      description: Start after this event or log index; for samples, after this time (RFC 3339).
      schema: {type: string}
    snapshot:
      name: snapshot
      in: query
      description: Send existing rows first.
      schema: {type: boolean}
    sync:
      name: sync
      in: query
      description: Wait until this node has caught up.
      schema: {$ref: '#/components/schemas/Flag'}
    tag:
      name: tag
      in: query
      description: A unique name by which the request can be cancelled.
      schema: {type: string}
    tables:
      name: tables
      in: query
      description: Comma-separated table names.
      schema: {type: string}
    text_strings:
      name: text_strings
      in: query
      description: Bind every string as text, even one like x'0102'.
      schema: {type: boolean}
    timeout:
      name: timeout
      in: query
      description: Longest wait for another node.
      schema: {$ref: '#/components/schemas/Duration'}
    timings:
      name: timings
      in: query
      description: Report times in seconds.
      schema: {$ref: '#/components/schemas/Flag'}
    trailing_logs:
      name: trailing_logs
      in: query
      description: Log entries to keep.
      schema: {type: integer, format: int64}
    transaction:
      name: transaction
      in: query
      description: Make the request atomic.
      schema: {$ref: '#/components/schemas/Flag'}
    tx:
      name: tx
      in: query
      description: Empty to open an interactive transaction, or its latest token.
      schema: {type: string}
    vacuum:
      name: vacuum
      in: query
      description: Vacuum the backup.
      schema: {$ref: '#/components/schemas/Flag'}
    ver:
      name: ver
      in: query
      description: With 2, return a list.
      schema: {type: string}
    wait:
      name: wait
      in: query
      description: Respond only when the operation has finished.
      schema: {$ref: '#/components/schemas/Flag'}
    Idempotency-Key:
      name: Idempotency-Key
      in: header
      description: Apply the request at most once.
      schema: {type: string}
    Idempotency-Serial:
      name: Idempotency-Serial
      in: header
      description: Sequence number for a reused key.
      schema: {type: integer, format: int64}
    Rqlite-Tx:
      name: Rqlite-Tx
      in: header
      description: A transaction token, or "new".
      schema: {type: string}
    Last-Event-ID:
      name: Last-Event-ID
      in: header
      description: Resume after this event.
      schema: {type: string}
  requestBodies:
    Member:
      required: true
      content:
        application/json:
          schema:
            type: object
            required: [id]
            additionalProperties: false
            properties:
              id: {type: string}
    Statements:
      required: true
      content:
        application/json:
          schema: {$ref: '#/components/schemas/Statements'}
        text/plain:
          schema: {type: string}
    Join:
      required: true
      content:
        application/json:
          schema:
            type: object
            required: [id, addr]
            additionalProperties: false
            properties:
              id: {type: string}
              addr: {type: string}
              voter: {type: boolean}
              directory: {type: string}
              key: {type: string}
  responses:
    MembershipFailed:
      description: The operation failed.
      content:
        application/json:
          schema:
            type: object
            properties:
              error: {type: string}
    UsersFailed:
      description: Nothing was changed, unless the status is 500.
      content:
        application/json:
          schema:
            type: object
            properties:
              error: {type: string}
        text/plain: {}
    NoSuchMember:
      description: No member has that ID.
      content:
        application/json:
          schema:
            type: object
            properties:
              error: {type: string}
    Redirect:
      description: The leader is at Location.
      content:
        text/html: {}
    Invalid:
      description: Invalid parameter or body.
      content:
        text/plain: {}
    Unauthorized:
      description: Bad credentials or missing permission.
      headers:
        Rqlite-Missing-Permission:
          description: The permissions that the user lacks. Absent if the password is wrong.
          schema: {type: string}
    QueueTimeout:
      description: The queued write may still be applied.
      content:
        text/plain: {}
    Conflict:
      description: Transaction conflicted or aborted, or unknown log index.
      content:
        text/plain: {}
    TooOld:
      description: The changes have expired.
      content:
        text/plain: {}
    TooLarge:
      description: The request or transaction exceeds a limit.
      content:
        text/plain: {}
    Reused:
      description: The key or token was used for a different request.
      content:
        text/plain: {}
    Failed:
      description: The operation failed.
      content:
        text/plain: {}
    Unsupported:
      description: Disabled.
      content:
        text/plain: {}
    Unavailable:
      description: Nothing was executed. Retry on any node.
      content:
        text/plain: {}
        application/json: {}
    DiskFull:
      description: Not enough disk space.
      content:
        text/plain: {}
    Results:
      description: Check for "error" at the top level and in each result.
      content:
        application/json:
          schema: {$ref: '#/components/schemas/SqlResponse'}
  schemas:
    User:
      type: object
      required: [username, perms]
      properties:
        username: {type: string}
        password: {type: string}
        perms: {type: array, items: {type: string}}
        expires: {type: string, format: date-time}
    Samples:
      type: array
      items:
        type: object
        properties:
          timestamp: {type: string, format: date-time}
          values: {type: object, description: See /metrics/metadata.}
    LoggedEvents:
      type: array
      items:
        type: object
        properties:
          timestamp: {type: string, format: date-time}
          kind: {type: string, enum: [slow query, schema change, large write, transaction, load, change of users]}
          duration: {type: number, description: Seconds.}
          raft_index: {type: integer, description: 0 if it is not known or the change was not applied.}
          outcome: {type: string, enum: ['', applied, failed, rolled back, pending, queued, unknown]}
          user: {type: string}
          sql: {type: string, description: Without literals.}
    ActivityItem:
      type: object
      required: [id, kind, user, sql, elapsed, node, state]
      properties:
        id: {type: string}
        kind: {enum: [read, write, transaction]}
        user: {type: string}
        sql: {type: string}
        elapsed: {type: number}
        node: {type: string}
        state: {enum: [running, waiting, active, idle]}
        waiting_for: {enum: [reader, lease, lock, log, leader]}
        blocked_by: {type: string}
        transaction: {type: string}
        lease: {type: boolean}
        cancelled: {type: boolean}
    Flag:
      type: boolean
      enum: [true]
      description: On whenever present. Omit it to turn it off.
    Duration:
      type: string
      examples: [250ms, 1m30s]
    Value:
      type: [string, number, boolean, 'null', array]
      items: {type: integer, minimum: 0, maximum: 255}
    NamedValues:
      type: object
      additionalProperties: {$ref: '#/components/schemas/Value'}
    Statements:
      type: array
      items:
        oneOf:
        - {type: string}
        - type: array
          description: SQL followed by its parameters.
          minItems: 1
          items:
            oneOf:
            - {$ref: '#/components/schemas/Value'}
            - {$ref: '#/components/schemas/NamedValues'}
      examples:
      - - ['SELECT ?', 1]
    Result:
      type: object
      additionalProperties: false
      properties:
        last_insert_id: {type: integer, format: int64}
        rows_affected: {type: integer, format: int64}
        columns:
          type: array
          items: {type: string}
        types:
          oneOf:
          - type: array
            items: {type: string}
          - type: object
            additionalProperties: {type: string}
        values:
          type: array
          items:
            type: array
            items: {$ref: '#/components/schemas/Value'}
        rows:
          type: [array, 'null']
          items: {$ref: '#/components/schemas/NamedValues'}
        error: {type: string}
        error_v2:
          description: Absent with errors=v1.
          type: object
          required: [message]
          properties:
            message: {type: string}
            sqlite:
              type: object
              properties:
                code: {type: integer}
                extended_code: {type: integer}
        time: {type: number}
    SqlResponse:
      type: object
      additionalProperties: false
      properties:
        results:
          type: array
          items: {$ref: '#/components/schemas/Result'}
        error: {type: string}
        warning: {type: string}
        hint: {type: string}
        time: {type: number}
        sequence_number: {type: integer, format: int64}
        raft_index: {type: integer, format: int64}
        tx: {type: string}
        settings: {type: string}
        description:
          type: object
          properties:
            parameters: {type: array, items: {type: string}}
            read_only: {type: boolean}
        connection:
          type: object
          required: [state, autocommit, last_insert_rowid, changes, total_changes]
          properties:
            state: {type: string}
            autocommit: {type: boolean}
            last_insert_rowid: {type: integer, format: int64}
            changes: {type: integer, format: int64}
            total_changes: {type: integer, format: int64}
            settings: {type: string}
            read_only: {type: boolean}
            has_temp: {type: boolean}
            temp_lost: {type: boolean}
            final: {type: boolean}
            sqlite_code: {type: integer}
            failure: {type: string}
    Node:
      type: object
      required: [addr]
      additionalProperties: false
      properties:
        id: {type: string}
        api_addr: {type: string}
        addr: {type: string}
        version: {type: string}
        voter: {type: boolean}
        reachable: {type: boolean}
        leader: {type: boolean}
        time: {type: number}
        time_s: {type: string}
        error: {type: string}
