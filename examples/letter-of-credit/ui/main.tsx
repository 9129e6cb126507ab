import '@mantine/core/styles.css'
import './styles.css'
import { createTheme, MantineProvider } from '@mantine/core'
import { QueryClientProvider } from '@tanstack/react-query'
import { createRoot } from 'react-dom/client'
import { Route, Switch } from 'wouter'
import { ROLES, type Role } from '../src/web/protocol.ts'
import { queries } from './api.ts'
import { ChooseRole, Workspace } from './app.tsx'

const theme = createTheme({ primaryColor: 'cyan', primaryShade: 9, defaultRadius: 'md' })

createRoot(document.getElementById('root')!).render(
  <MantineProvider theme={theme} defaultColorScheme="auto">
    <QueryClientProvider client={queries}>
      <Switch>
        {(Object.keys(ROLES) as Role[]).map((role) => (
          <Route key={role} path={`/${role}`} nest>
            <Workspace key={role} role={role} />
          </Route>
        ))}
        <ChooseRole />
      </Switch>
    </QueryClientProvider>
  </MantineProvider>,
)
