//! Cargo unifies features only among the selected packages. This empty crate has all dependencies of the workspace, and
//! every crate with tests has it as a dev-dependency. So `cargo test -p CRATE` reuses the build of `make test`.
