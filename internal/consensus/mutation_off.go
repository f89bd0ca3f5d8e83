//go:build !mutations

package consensus

// MutationsBuilt is false without the build tag "mutations", so the compiler removes the code of
// every [Mutation].
const MutationsBuilt = false
