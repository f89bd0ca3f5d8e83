//go:build mutations

package consensus

// MutationsBuilt is true in test builds with the tag "mutations": a [Mutation] takes effect.
const MutationsBuilt = true
