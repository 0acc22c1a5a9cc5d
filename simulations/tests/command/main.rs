//! The binary, as its users run it.

#[cfg(test)]
mod hunt;
#[cfg(test)]
mod run;
#[cfg(test)]
mod support;
