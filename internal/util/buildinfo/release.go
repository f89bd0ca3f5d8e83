package buildinfo

// Release is the number of this release. Archives, packages and the image take it from this line,
// through packaging/version.sh. After a change, run `make manifest` to copy it to the Helm chart.
const Release = "0.7.0"
