// Package sqlconn is the connector to a table in PostgreSQL, MySQL or MariaDB. It writes a batch's
// rows and the bridge's position in one transaction. With the build tag foxmq_light it refuses to
// load. Its tests are in test/connectors.
//
// It starts no goroutine. The bridge calls Send and Receive from two, and a mutex makes them take
// turns with the one database session.
package sqlconn
