//! The child of the tests. With arguments it does what a shell script can't.

use std::error::Error;
use std::io;
use std::net::UdpSocket;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::process::ExitCode;

use ipfs_kit_executor::{Job, Pool, Program};
use ipfs_kit_model::task::job::JobLimits;

fn main() -> Result<ExitCode, Box<dyn Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    match args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["node", folder, script] => {
            let job = Job {
                gpus: None,
                program: Program::Exec { path: "/bin/sh".into(), readable: Vec::new() },
                args: vec!["-c".into(), script.into()],
                folder: folder.into(),
                limits: JobLimits::default(),
            };
            let pool = Pool::new(std::env::current_exe()?, Vec::new(), 1);
            pool.run(&job, &|| false, &mut |log| print!("{}", String::from_utf8_lossy(log)))?;
        }
        ["hold", mib] => {
            let memory = vec![1u8; mib.parse::<usize>()? << 20];
            loop {
                std::hint::black_box(&memory);
                std::thread::park();
            }
        }
        ["probe"] => {
            probe("socket", UdpSocket::bind("127.0.0.1:0"));
            probe("datagrams", UnixDatagram::pair());
            probe("streams", UnixStream::pair());
            probe(
                "memfd",
                rustix::fs::memfd_create("a", rustix::fs::MemfdFlags::empty()).map_err(Into::into),
            );
            probe("setsid", rustix::process::setsid().map_err(Into::into));
        }
        _ => return Ok(ipfs_kit_executor::serve()),
    }
    Ok(ExitCode::SUCCESS)
}

fn probe<T>(name: &str, result: io::Result<T>) {
    if result.is_ok() {
        println!("{name}");
    }
}
