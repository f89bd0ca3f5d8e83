// Package sqlconfig configures the drivers for PostgreSQL and MySQL, for logins and for bridges.
// With the build tag foxmq_light it is empty.
package sqlconfig
