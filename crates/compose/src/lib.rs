//! Reads Compose files by their specification. It has no stable API.
