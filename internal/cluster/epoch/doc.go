// Package epoch lets a cluster continue after too many of its members have lost events that they signed.
//
// A cluster's hashgraphs are its epochs, numbered from 0. Members that are restored from old copies of their data directories
// no longer know their latest events. If more members than may be faulty are in this state, the current epoch ends: all
// members catch up with the most advanced one, sign ("seal") its state, and start an empty graph on top of that state, with a
// new signature domain. The seals form the [Link] from one epoch to the next. [Notes] are what each member stores about this.
// An epoch also ends when the members change (package membership), with a link of another kind in the same chain.
//
// A [Recovery] tracks the reports of all members. It decides whether this member may create events, and when it may seal.
//
// The package is pure: times are passed as arguments. Its callers are internal/node/recovery and internal/node.
// docs/decisions/0008-epochs.md explains the design and why it is safe.
package epoch
