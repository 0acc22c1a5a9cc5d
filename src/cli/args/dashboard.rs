//! `dashboard`

use clap::Args;

/// Arguments of `dashboard`.
#[derive(Clone, Debug, Args)]
pub struct DashboardArgs {
    /// URL at which your browser reaches the dashboard, as through a proxy or a tunnel [default: that of dashboard.listen]
    #[arg(long)]
    pub url: Option<String>,
}
