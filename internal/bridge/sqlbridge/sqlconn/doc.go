// Package sqlconn is the connector to a table in PostgreSQL, MySQL or MariaDB. It writes a batch's
// rows and the bridge's position in one transaction. With the build tag foxmq_light it refuses to
// load. Its tests are in test/connectors.
package sqlconn
